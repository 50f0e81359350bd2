/**
 * A paused update keeps restarting the tasks that failed, and gives its version to every added replica. Once the cause
 * is gone, a version that the deployment reported as failed would go live with nobody watching. Pure.
 */
import {
  failedAtStart,
  failureOf,
  isWanted,
  withoutExitCode,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { isHalted, isWriter, latestRollout, stableVersion } from '#libs/orchestrator';
import { planAutomaticRollback, rollbackTarget } from '../../objects/services/service-changes.js';
import { hasCompletedBefore, historyOf, type Deployment, type Step } from './deployment-table.js';
import { servedBefore, withStableVersion } from './served-before.js';
import { isDataRestored } from './service-steps.js';
import { lacksOnlyRoom } from './final-verdict.js';
import { halt } from './halt.js';
import { withoutTakenPorts } from './taken-ports.js';
import type { Transaction } from './transaction.js';
import { originOf, staysUpInUndo } from './undo-order.js';

/**
 * Rolls back the paused update of a failed step, or else stops the service. An undo is taken back whichever check has
 * failed it. Returns undefined if there is nothing to do.
 */
export function endPausedUpdate(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
  step: Step,
): Step | undefined {
  const { view, context } = transaction;
  const service = view.services.get(step.objectId ?? '');
  if (step.state !== 'failed' || !step.hasWritten || step.isOverridden) return undefined;
  if (service === undefined || isHalted(service)) return undefined;
  const { id, stage, reason = step.text, failedTask } = latestRollout(service);
  const isUndo = deployment.kind === 'undo';
  const isPaused = stage === 'paused';
  const continues = service.spec.RollbackConfig?.FailureAction === 'continue';
  if (id !== step.rolloutId || !(isPaused || (isUndo && !step.isNew && !continues))) return undefined;
  if (isUndo && !isPaused && lacksOnlyRoom(view, service)) return undefined;
  const proven = isUndo ? servedBefore(view, service) : stableVersion(service)?.revisionId;
  if (isUndo && (proven === undefined || isDataRestored(view, deployment.stack))) return undefined;
  // After a rollback that paused, the version that failed here is the last one that worked.
  if (proven === service.revisionId) return undefined;
  const { isNew: _isNew, ...rest } = step;
  const tasks = view.tasksOfService(service.id);
  const running = tasks.filter((task) => isWanted(task) && task.status.state === 'running');
  const oldServes = running.some(({ revisionId }) => revisionId === service.previousRevisionId);
  const isOneOff = hasCompletedBefore(view, service.previousSpec);
  const isLeftToUndo = !isOneOff && willBeUndone(view, deployment, steps);
  // An undo would first wait for a stop-first dependency to go back, although the old version has run with its new one.
  const isAwaited = ({ name, hasWritten, isJob }: Step): boolean =>
    hasWritten === true &&
    !isJob &&
    step.after?.some((each) => each.name === name) === true &&
    !staysUpInUndo(view.serviceByName(name)?.previousSpec);
  if (isLeftToUndo && (oldServes || !steps.some(isAwaited))) return undefined;
  const risksData = proven !== undefined && goingBackRisksData(view, deployment, service);
  const canGoBack =
    !isOneOff &&
    service.previousSpec !== undefined &&
    service.previousRevisionId !== service.revisionId &&
    (oldServes || (proven !== undefined && !risksData));
  const back = canGoBack
    ? withoutTakenPorts(view, service, rollbackTarget(view, service).spec, rest)
    : undefined;
  // The orchestrator may have tried to go back with a port that is taken.
  const failure = { reason: reason.split('. Cannot roll back:')[0]!, failedTask };
  const rollback = back && planAutomaticRollback(context, service, failure, back.spec);
  if (back && rollback?.refusals.length === 0) {
    transaction.add(rollback.changes.map((change) => withStableVersion(change, proven)));
    return {
      ...back.step,
      state: 'running',
      text: `rolling back: ${step.text.split('. Cannot roll back:')[0]}`,
    };
  }
  if (!isPaused || isLeftToUndo) return undefined;
  if (running.some(({ cause }) => cause !== 'restart') || oldServes) {
    const text =
      '; it cannot be rolled back safely and still serves, so its failed tasks keep being restarted';
    return step.text.endsWith(text) ? undefined : { ...rest, text: step.text + text };
  }
  transaction.add([halt(service)]);
  const why = risksData ? ', because its new image may have changed its data' : '';
  return { ...rest, text: `${step.text}; it is stopped until the next deployment or undo${why}` };
}

function willBeUndone(view: ClusterView, deployment: Readonly<Deployment>, steps: readonly Step[]): boolean {
  return (
    deployment.onFailure === 'rollback' &&
    deployment.cancel === undefined &&
    !steps.some(({ isOverridden }) => isOverridden) &&
    historyOf(view, deployment.stack).some(({ state }) => state === 'succeeded')
  );
}

/** True for an undo to a version that the data has already been through. An undo can also lead forward again. */
export function goesToOlder(view: ClusterView, { stack, restores }: Readonly<Deployment>): boolean {
  const history = historyOf(view, stack);
  const serving = history.findLast(({ state }) => state === 'succeeded')?.number ?? 0;
  return restores !== undefined && originOf(history, restores) < originOf(history, serving);
}

/** True if taking the deployment's change back would start an older image on data that a newer one has had. */
export function goingBackRisksData(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  service: Readonly<Service>,
): boolean {
  return (
    !goesToOlder(view, deployment) && mayHaveUpgradedData(view, service, view.tasksOfService(service.id))
  );
}

/** A new image, such as a database's, may have converted its files. Running the old one on them is the user's decision. */
export function mayHaveUpgradedData(
  view: ClusterView,
  { spec, previousSpec, revisionId, previousRevisionId }: Readonly<Service>,
  tasks: readonly Readonly<Task>[],
): boolean {
  const imagesOf = (id: string | undefined, of: ServiceSpec | undefined): string[] => {
    const name = of?.TaskTemplate.ContainerSpec?.Image;
    if (name?.includes('@')) return [name];
    return tasks.flatMap(({ revisionId: ran, status: { container } }) =>
      ran === id && container?.image ? `${name}@${container.image.digest}` : [],
    );
  };
  const [own, earlier] = [imagesOf(revisionId, spec), imagesOf(previousRevisionId, previousSpec)];
  // The names also differ if an undo has added a digest, and older tasks may have run any image.
  const isKnownToBeSame = own.length > 0 && earlier.length > 0 && new Set([...own, ...earlier]).size === 1;
  const isOtherImage =
    !isKnownToBeSame &&
    (spec.TaskTemplate.ContainerSpec?.Image !== previousSpec?.TaskTemplate.ContainerSpec?.Image ||
      new Set(tasks.flatMap(({ status }) => status.container?.image?.id ?? [])).size > 1);
  return (
    isOtherImage &&
    tasks.some(
      (task) =>
        task.revisionId === revisionId &&
        mayHaveRun(task) &&
        (isWriter(view, task) || task.status.container?.hasAnonymousVolumes),
    )
  );
}

/**
 * False if the task's program certainly never started. A script that exits with 127 counts as a bad command, but has
 * run.
 */
export function mayHaveRun({ status, desiredState, nodeId }: Readonly<Task>): boolean {
  if (nodeId === undefined || desiredState === 'ready') return false;
  const { state, message, error = '' } = status;
  const hasNoProgram =
    message === failedAtStart && failureOf(status)?.kind === 'command' && withoutExitCode(error) === error;
  return state !== 'rejected' && !hasNoProgram;
}

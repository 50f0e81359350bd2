/**
 * What becomes of a service whose step has failed or is cancelled. It goes back, or stops if it is new, so that its
 * version cannot go live later with nobody watching. Pure.
 */
import type { Change, Service } from '#libs/model';
import {
  findRollout,
  isHalted,
  latestRollout,
  pausedRollout,
  rolloutRules,
  undoesProven,
} from '#libs/orchestrator';
import {
  planAutomaticRollback,
  planRemoval,
  planRestore,
  rollbackTarget,
} from '../../objects/services/service-changes.js';
import { hasCompletedBefore, hasMadeWay, type Deployment, type Step } from './deployment-table.js';
import { hasCompletedTask, hasNeverStarted, isRunningJob, mayRunAgain } from './judge-service.js';
import { awaitsDataNode } from './left-data.js';
import { returnToOldMode } from './mode-change.js';
import { lacksOnlyRoom, replicasOf } from './replicas.js';
import { servedBefore, withStableVersion } from './served-before.js';
import { accepted, isDataRestored, markDeployed, plainly } from './service-steps.js';
import { fingerprintOf } from './stack-content.js';
import { withOutcome } from './step-outcome.js';
import { withoutTakenPorts } from './taken-ports.js';
import { attempt, type Transaction } from './transaction.js';
import { goingBackRisksData } from './upgraded-data.js';

export function halt({ id, version, revisionId }: Readonly<Service>): Change {
  return { op: 'patch', table: 'services', id, ifVersion: version, fields: { haltedRevisionId: revisionId } };
}

/** The state of `step` is `failed` or `cancelled`. The result is `running` again while there is something to wait for. */
export function goBack(transaction: Transaction, deployment: Readonly<Deployment>, step: Step): Step {
  const { view } = transaction;
  const service = view.services.get(step.objectId ?? '');
  const rollout = findRollout(view, step.rolloutId ?? '');
  if (service === undefined || step.isOverridden || rollout?.to.revisionId !== service.revisionId)
    return step;
  return attempt(
    transaction,
    (draft) => {
      if (step.isJob) {
        const stopped = stopJob(draft, deployment, step, service);
        const isOver =
          step.action === 'recreate' && stopped.state === step.state && draft.changes.length === 0;
        return isOver ? returnToOldMode(draft, deployment, stopped, service) : stopped;
      }
      const isOnItsWay = step.failure !== undefined || latestRollout(service).undoes === rollout.id;
      const isKept = step.state === 'failed' && rolloutRules(service).failureAction === 'continue';
      if (!step.hasWritten || isOnItsWay || isKept) return step;
      const returned = step.action === 'recreate' ? returnToOldMode(draft, deployment, step, service) : step;
      if (returned.objectId !== step.objectId) return returned;
      return (step.isNew || step.action === 'create' ? stopNew : rollBack)(
        draft,
        deployment,
        returned,
        service,
      );
    },
    (error) => pause(transaction, step, service, plainly(error)),
  );
}

/** Prevents further tries of the job. A running job is interrupted only if the user asks for that. */
function stopJob(
  transaction: Transaction,
  { cancel }: Readonly<Deployment>,
  step: Step,
  job: Readonly<Service>,
): Step {
  const { view, context } = transaction;
  const isRunning = isRunningJob(view, job);
  if (isRunning && cancel?.stopsJobs) {
    transaction.add(planRemoval(context, job));
    return withOutcome(step, 'the job was stopped and removed');
  }
  const isOpen = latestRollout(job).state === 'running';
  const isCancelled = step.state === 'cancelled';
  if (isCancelled && (isRunning || (isOpen && !mayRunAgain(view, job) && hasCompletedTask(view, job))))
    return { ...step, state: 'running', text: 'running; the deployment ends when this job does' };
  if (isOpen && step.hasWritten && hasNeverStarted(view, job)) {
    transaction.add(planRemoval(context, job));
    return withOutcome({ ...step, neverRan: true }, 'it never started, and was removed');
  }
  if (!mayRunAgain(view, job)) return step;
  if (!isHalted(job)) transaction.add([halt(job)]);
  return { ...step, state: 'running', failure: step.failure ?? step.text };
}

/** Stops a new service that has failed. It has no version to return to, and removing it would delete its logs. */
function stopNew(
  transaction: Transaction,
  { kind, steps }: Readonly<Deployment>,
  step: Step,
  service: Readonly<Service>,
): Step {
  const isCancelled = step.state === 'cancelled';
  if (!step.isNew || isHalted(service) || (kind === 'undo' && isCancelled)) return step;
  if (kind === 'undo' && awaitsDataNode(transaction.view, service))
    return withOutcome(step, 'it starts when that node is back');
  if (isCancelled && (hasMadeWay(steps) || step.action === 'recreate'))
    return withOutcome(step, 'it stays, because a service was removed to make way for it');
  if (
    step.takesRoute &&
    steps.some(({ stage, kind, hasWritten }) => stage === 'prune' && kind === 'service' && hasWritten)
  )
    return withOutcome(step, 'it stays, because the service that had its route has been pruned', true);
  return stop(transaction, step, service);
}

function stop(transaction: Transaction, step: Step, service: Readonly<Service>): Step {
  transaction.add([halt(service)]);
  return withOutcome(step, 'it is stopped until the next deployment', true);
}

function rollBack(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  step: Step,
  service: Readonly<Service>,
): Step {
  const { view, context } = transaction;
  const { previousSpec, previousRevisionId, revisionId } = service;
  const isCancelled = step.state === 'cancelled';
  const keepsTasks = previousRevisionId === revisionId;
  const proven = servedBefore(view, service);
  if (previousSpec === undefined || (keepsTasks && fingerprintOf(previousSpec) !== step.fingerprint))
    return step;
  // Do not roll back an undo's step, unless the version that it left works on the present data.
  if (deployment.kind === 'undo') {
    const mayReturn =
      (proven !== undefined || undoesProven(service)) && !isDataRestored(view, deployment.stack);
    if (!mayReturn) return step;
    if (!isCancelled && lacksOnlyRoom(view, service))
      return withOutcome(step, 'the replicas that run have gone back, and stay so');
  }
  // Do not go back to a program that has completed, because that would run a migration again.
  if (!keepsTasks && hasCompletedBefore(view, previousSpec))
    return !deployment.cancel?.stopsJobs && replicasOf(view, service).running > 0
      ? withOutcome(step, 'it runs to its end')
      : stop(transaction, step, service);
  const isAskedFor =
    !isCancelled && [deployment.onFailure, rolloutRules(service).failureAction].includes('rollback');
  if (!keepsTasks && !isAskedFor && goingBackRisksData(view, deployment, service))
    return pause(transaction, step, service, 'its new image may have changed its data');
  const target = rollbackTarget(view, service);
  const { spec, step: warned } = withoutTakenPorts(view, service, target.spec, step);
  const { failedTask, code } = latestRollout(service);
  const write = isCancelled
    ? planRestore(context, service, { ...target, spec, action: 'cancel' })
    : planAutomaticRollback(
        context,
        service,
        { reason: latestRollout(service).reason ?? step.text, failedTask, code },
        spec,
      );
  accepted(transaction, {
    ...write,
    changes: write.changes.map((change) => withStableVersion(change, proven)),
  });
  if (isCancelled) return withOutcome(warned, 'the update is rolled back');
  markDeployed(transaction, step.name);
  return { ...warned, state: 'running', text: `rolling back: ${step.text}`, failure: step.text };
}

/** Pauses the rollout: the running tasks stay, and no further one is replaced. */
function pause(transaction: Transaction, step: Step, service: Readonly<Service>, obstacle: string): Step {
  const { state, stage } = latestRollout(service);
  if (state === 'running' && stage === 'replacing')
    transaction.add([pausedRollout(service, step.text, transaction.context.nowMs)]);
  return withOutcome(step, `cannot roll back: ${obstacle}`, true);
}

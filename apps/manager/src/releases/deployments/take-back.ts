/**
 * Cancels a change that no rollout is replacing tasks for, but that the deployment has not proven: a version that is
 * checked again after its rollout, or a change that keeps the tasks, such as that of the replica count. Pure.
 */
import { findRollout, latestRollout } from '#libs/orchestrator';
import { rivalsOf, secondWriterError, writes } from '../../objects/services/exclusive-volumes.js';
import { planRestore, rollbackTarget } from '../../objects/services/service-changes.js';
import { hasCompletedBefore, historyOf, type Deployment, type Step } from './deployment-table.js';
import { isUnreleased, type TrafficFault } from './failed-versions.js';
import { doubtAbout } from './final-verdict.js';
import { mayHaveUpgradedData } from './paused-update.js';
import { servedBefore, withStableVersion } from './served-before.js';
import { plainly } from './service-steps.js';
import { fingerprintOf, isSameSpec } from './stack-content.js';
import { withoutTakenPorts } from './taken-ports.js';
import type { Transaction } from './transaction.js';

/** Returns undefined if the step is not such a change, or if there is nothing to go back to. */
export function takeBack(
  transaction: Transaction,
  { kind, stack, content }: Readonly<Deployment>,
  step: Step,
  trafficFault: TrafficFault,
): Step | undefined {
  const { view, context } = transaction;
  const service = view.services.get(step.objectId ?? '');
  if (kind !== 'deploy' || step.action !== 'update' || !step.hasWritten) return undefined;
  if (step.isJob || step.isNew || step.isOverridden || service?.previousSpec === undefined) return undefined;
  const rollout = findRollout(view, step.rolloutId ?? '');
  if (rollout?.id !== latestRollout(service).id) return undefined;
  const isUnproven =
    step.state === 'done'
      ? doubtAbout(view, service, step.doneAtIndex ?? Infinity) === 'crashed' ||
        trafficFault(step) !== undefined
      : rollout.kind === 'check' && ['running', 'ready', 'failing'].includes(step.state);
  if (!isUnproven || hasCompletedBefore(view, service.previousSpec)) return undefined;

  const proven = servedBefore(view, service);
  const keepsVersion = service.previousRevisionId === service.revisionId;
  // The previous spec must be the one from before this step. It is not if somebody has changed the service since.
  const written = content.services.find(({ spec }) => spec.Name === step.name)!.spec;
  const hasWayBack = keepsVersion
    ? fingerprintOf(service.previousSpec) === step.fingerprint && isSameSpec(view, service.spec, written)
    : proven !== undefined && isUnreleased(view, stack, service);
  if (!hasWayBack) return undefined;
  const ended = (result: string): Step => ({ ...step, state: 'cancelled', text: `cancelled; ${result}` });
  if (!keepsVersion && mayHaveUpgradedData(view, service, view.tasksOfService(service.id)))
    return ended('cannot roll back: its new image may have changed its data');
  const target = rollbackTarget(view, service);
  const served = historyOf(view, stack).findLast(({ state }) => state === 'succeeded')?.content.services;
  const successor = rivalsOf(view, target.spec).find(({ service: other, volume }) => {
    const [before, after] = [served, content.services].map(
      (all) => all?.find(({ spec }) => spec.Name === other.spec.Name)?.spec,
    );
    return writes(after, volume) && !writes(before, volume);
  });
  if (successor !== undefined) return ended(`cannot roll back: ${secondWriterError(successor).message}`);
  const back = withoutTakenPorts(view, service, target.spec, ended('the update is rolled back'));
  const { changes, refusals } = planRestore(context, service, {
    ...target,
    spec: back.spec,
    action: 'cancelled',
  });
  if (refusals.length > 0) return ended(`cannot roll back: ${plainly(refusals[0]!)}`);
  transaction.add(changes.map((change) => withStableVersion(change, proven)));
  return back.step;
}

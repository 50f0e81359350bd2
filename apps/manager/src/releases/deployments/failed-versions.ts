/**
 * A version becomes stable when its rollout succeeds, but its deployment judges it for longer and by more rules. If the
 * deployment then finds fault with it, the version before it becomes the stable one again. Pure.
 */
import { stackLabel, type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import { latestRollout, refutation, refutationOf, stableVersion } from '#libs/orchestrator';
import { planAutomaticRollback } from '../../objects/services/service-changes.js';
import { historyOf, type Deployment, type Step } from './deployment-table.js';
import { doubtAbout } from './final-verdict.js';
import { servedBefore } from './served-before.js';
import { isDataRestored } from './service-steps.js';
import { differencesOf, isSameSpec, runsOnce } from './stack-content.js';
import type { Transaction } from './transaction.js';

/** Why the step's service does not serve its clients, if that is what the deployment holds against it. */
export type TrafficFault = (step: Step) => string | undefined;

/** For a deployment that ends without success. `steps` are its final ones. */
export function refuteVersions(
  transaction: Transaction,
  { stack }: Readonly<Deployment>,
  steps: readonly Step[],
  trafficFault: TrafficFault,
): void {
  for (const step of steps) {
    const { view, context } = transaction;
    const service = view.services.get(step.objectId ?? '');
    if (service === undefined || step.stage !== 'services' || step.isJob || step.isOverridden) continue;
    if (stableVersion(service)?.revisionId !== service.revisionId) continue;
    const { stage } = latestRollout(service);
    if (stage === 'replacing' || stage === 'paused' || !isUnreleased(view, stack, service)) continue;
    const reason = faultOf(view, step, service) ?? trafficFault(step) ?? refutationOf(view, service)?.reason;
    if (reason === undefined) continue;
    // The earlier version is of no use on restored data, or if something that it needs was pruned or taken.
    const earlier = isDataRestored(view, stack) ? undefined : servedBefore(view, service);
    const canReturn = earlier && planAutomaticRollback(context, service, { reason }).refusals.length === 0;
    transaction.add(refutation(service, { reason, atMs: context.nowMs }, canReturn ? earlier : undefined));
  }
}

/** A check that is still open when its step fails was waiting for a node or a dependency, which is not the version's fault. */
function faultOf(view: ClusterView, step: Step, service: Readonly<Service>): string | undefined {
  const { id, state } = latestRollout(service);
  if (step.state === 'failed' && id === step.rolloutId && state !== 'running') return step.text;
  const hasCrashed = doubtAbout(view, service, step.doneAtIndex ?? Infinity) === 'crashed';
  return step.state === 'cancelled' && hasCrashed ? 'a task has crashed' : undefined;
}

/** True if a deployment has brought the service's version, and none has succeeded with it. */
export function isUnreleased(view: ClusterView, stack: string, service: Readonly<Service>): boolean {
  const { id, spec } = service;
  const history = historyOf(view, stack);
  const at = history.findLastIndex(({ state }) => state === 'succeeded');
  const released = history[at]?.content.services.find((each) => each.spec.Name === spec.Name)?.spec;
  if (released && isSameSpec(view, released, { ...released, TaskTemplate: spec.TaskTemplate })) return false;
  return (
    refutationOf(view, service) !== undefined ||
    history.slice(at + 1).some(({ steps }) => steps.some((step) => step.objectId === id && step.hasWritten))
  );
}

/** True if an earlier deployment since the last release has changed the service, and left it so. */
export function followsFailedVersion(view: ClusterView, { id, spec }: Readonly<Service>): boolean {
  const history = historyOf(view, spec.Labels?.[stackLabel] ?? '');
  return history
    .slice(history.findLastIndex(({ state, kind }) => state === 'succeeded' && kind !== 'existing') + 1, -1)
    .flatMap(({ steps }) => steps)
    .some(({ objectId, hasWritten, state }) => objectId === id && hasWritten && state !== 'rolled-back');
}

/** True if an unsuccessful deployment's new image runs in one service, and another still has the image that it was to replace. */
export function isHalfReleased(view: ClusterView, stack: string): boolean {
  const history = historyOf(view, stack);
  const [released, latest] = [history.findLast(({ state }) => state === 'succeeded'), history.at(-1)];
  if (released === undefined || latest?.kind !== 'deploy') return false;
  const isSameImage = (a: ServiceSpec, b: ServiceSpec): boolean =>
    !differencesOf(view, a, b).some(({ field }) => field === 'image');
  const sides = latest.content.services.flatMap(({ spec }) => {
    const live = view.serviceByName(spec.Name)?.spec;
    const old = released.content.services.find((each) => each.spec.Name === spec.Name)?.spec;
    if (!live || !old || runsOnce(view, spec) || isSameImage(old, spec)) return [];
    return isSameImage(live, spec) ? 'new' : isSameImage(live, old) ? 'old' : [];
  });
  return new Set(sides).size > 1;
}

/** True if the deployment repeats an unsuccessful one, whose changes are still live. */
export function hasLeftChanges(view: ClusterView, { stack }: Readonly<Deployment>): boolean {
  const history = historyOf(view, stack);
  return history
    .slice(history.findLastIndex(({ state, kind }) => state === 'succeeded' || kind === 'undo') + 1)
    .flatMap(({ steps }) => steps)
    .some(
      ({ hasWritten, isJob, state }) => hasWritten && !isJob && ['done', 'waiting', 'failed'].includes(state),
    );
}

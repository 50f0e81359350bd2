/**
 * Builds the changes that store a new spec, together with its rollout, its history entry and the spec to roll back to.
 */
import {
  endsExclusive,
  hostNetwork,
  isJob,
  isWanted,
  serviceLabels,
  shownServiceSpec,
  type Change,
  type ClusterView,
  type RevisionId,
  type Rollout,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { withReplicas } from '../scaling/replica-count.js';
import { hasWritableData } from '../task-data.js';
import { endedByItself } from '../task-predicates.js';
import { canonical } from '../template.js';
import { usesAnonymousVolumes } from '../volumes/anonymous-volumes.js';
import { recordSpecChange } from './history.js';
import { archiveOldest } from './lookup.js';
import { movesPorts } from './moved-ports.js';
import {
  amended,
  appended,
  hasUntriedPorts,
  isProven,
  latestRollout,
  type Failure,
  type RecordFields,
} from './record.js';
import { withNewFields } from './restored-spec.js';
import { rolloutSettings } from './settings.js';
import { specBeforeMove } from './task-ports.js';

export interface SpecChange {
  spec: ServiceSpec;
  revisionId: RevisionId;
  author: string;
  atMs: number;
  /** Set if the change is a rollback. */
  rollback?: Failure & Pick<Rollout, 'request'> & { isAutomatic: boolean };
}

export interface RolloutWrite {
  changes: Change[];
  rolloutId: string;
}

export function specCreation(
  id: Service['id'],
  { spec, revisionId, author, atMs }: SpecChange,
): RolloutWrite {
  const to = { number: 1, revisionId };
  const { rollouts } = appended({ id }, { kind: 'create', to, author, startedAtMs: atMs });
  const object = { id, spec, revisionId, rollouts, release: { number: 1, atMs, author } };
  return { changes: [{ op: 'put', table: 'services', object }], rolloutId: latestRollout(object).id };
}

/** The only function that replaces a stored spec. The caller must have admitted the spec. */
export function specUpdate(view: ClusterView, service: Readonly<Service>, change: SpecChange): RolloutWrite {
  const { spec, revisionId, rollback } = change;
  const history = recordSpecChange(view, service, { ...change, rollbackReason: rollback?.reason });
  const previous = previousFields(view, service, change);
  const records = recordFields(view, service, change, history.release?.number ?? 1);
  if (![revisionId, previous.previousRevisionId].includes(records.stableRevisionId))
    records.stableRevisionId = undefined;
  const fields = { spec, revisionId, release: history.release, ...previous, ...records };
  // An automatic rollback archives no records. Archiving must be atomic, and the leader may split its plan into several
  // transactions.
  const { changes, rolloutId } = patchOf(service, fields, { archives: !rollback?.isAutomatic });
  return { changes: [...changes, ...history.rows], rolloutId };
}

/**
 * Starts a check of the service without a new spec. If a rollout is running or paused, it remains the latest rollout.
 */
export function rolloutCheck(
  view: ClusterView,
  service: Readonly<Service>,
  by: Pick<SpecChange, 'author' | 'atMs'>,
): RolloutWrite {
  const { spec, revisionId, release } = service;
  const fields =
    latestRollout(service).stage === 'paused'
      ? amended(service, {})
      : recordFields(view, service, { ...by, spec, revisionId }, release?.number ?? 1);
  return patchOf(service, fields, { archives: true });
}

function patchOf(
  service: Readonly<Service>,
  fields: Partial<Service>,
  { archives }: { archives: boolean },
): RolloutWrite {
  const { id, version: ifVersion } = service;
  const all = fields.rollouts!;
  const { rollouts, rows } = archives ? archiveOldest(service, all) : { rollouts: all, rows: [] };
  // A halted job runs again only with a new revision, and the record of a failure starts nothing.
  const mayResume = !isJob(service.spec) && all.at(-1)!.state !== 'failed';
  const resumed = service.haltedRevisionId && mayResume && { haltedRevisionId: undefined };
  return {
    changes: [
      { op: 'patch', table: 'services', id, ifVersion, fields: { ...fields, ...resumed, rollouts } },
      ...rows,
    ],
    rolloutId: all.at(-1)!.id,
  };
}

/**
 * In Swarm every update restarts the rollout, so scaling during a bad update hides its failure. Here an update with the
 * same revision joins the running rollout.
 */
function recordFields(
  view: ClusterView,
  service: Readonly<Service>,
  change: SpecChange,
  number: number,
): RecordFields {
  const { spec, revisionId, author, atMs, rollback } = change;
  const latest = latestRollout(service);
  const from = { number: service.release?.number ?? 1, revisionId: service.revisionId };
  const start = { from, to: { number, revisionId }, author, startedAtMs: atMs };
  if (rollback === undefined) {
    if (revisionId !== service.revisionId) {
      const order = updatesSoleWriter(view, service, spec) && { order: 'stop-first' as const };
      return appended(service, { ...start, kind: 'update', ...order });
    }
    // Other ports must be tried too. Until then, `specBeforeMove` finds the last good ones under `to`.
    if (latest.state === 'running') {
      if (!movesPorts(service.spec, spec)) return amended(service, {});
      return amended(service, {
        to: latest.kind === 'check' ? start.to : latest.arePortsChecked ? from : latest.to,
        arePortsChecked: undefined,
      });
    }
    if (latest.stage === 'paused' && staysPaused(view, service, spec)) return amended(service, {});
    if (isProven(service)) return appended(service, { ...start, kind: 'check' });
    const held = specBeforeMove(view, service, revisionId);
    const moves = latest.stage === 'paused' && movesPorts(held ?? service.spec, spec);
    const to = moves ? (held ? latest.to : from) : start.to;
    return appended(service, { ...start, kind: 'retry', from: latest.from, to });
  }
  const { reason, failedTask, code, request, isAutomatic } = rollback;
  const replacing: Partial<Rollout> = {
    stage: 'replacing',
    replacingSinceMs: atMs,
    message: isAutomatic ? `update rolled back due to ${reason}` : 'manually requested rollback',
    // Only a service with a rollout deadline repeats the cause. The others keep Swarm's exact messages.
    ...(isAutomatic && rolloutSettings(service.spec).deadlineMs !== undefined && { repeatsCause: true }),
  };
  return appended(
    service,
    {
      ...start,
      kind: 'rollback',
      cause: reason,
      ...(request && { request }),
      failedTask,
      undoes: latest.id,
      ...(isAutomatic && latest.isDeployed && { isDeployed: true }),
      ...(inheritsStartFirst(view, service, spec) && { order: 'start-first' }),
      ...(leavesSoleWriter(view, service, spec) && { order: 'stop-first' }),
      ...(!isJob(spec) && replacing),
    },
    { state: 'rolled-back', reason, failedTask, ...(code && { code }) },
  );
}

/** True if the running tasks have exclusive volumes and `target` does not. They must then stop before it starts. */
export const leavesSoleWriter = (
  view: ClusterView,
  { id, spec }: Readonly<Service>,
  target: ServiceSpec,
): boolean =>
  endsExclusive(spec, target) && (hasWritableData(spec.TaskTemplate) || usesAnonymousVolumes(view, id));

/** Like `leavesSoleWriter`, for an update whose spec neither accepts sharing nor asks for both versions side by side. */
export const updatesSoleWriter = (
  view: ClusterView,
  service: Readonly<Service>,
  next: ServiceSpec,
): boolean =>
  !serviceLabels.volumes.isExclusive.isSetOn(next) &&
  rolloutSettings(next).strategy === undefined &&
  leavesSoleWriter(view, service, next);

/** True if a rollback should start first, as the service's updates do. Swarm's default of stop-first would take it down. */
export function inheritsStartFirst(
  view: ClusterView,
  live: Readonly<Service> | undefined,
  target: ServiceSpec,
): boolean {
  if (target.RollbackConfig?.Order) return false;
  const specs = [live?.spec ?? target, target];
  if (specs.every(({ UpdateConfig }) => UpdateConfig?.Order === 'start-first')) return true;
  // A canary or blue-green rollout has run both versions side by side, whatever the update's order says.
  return (
    live !== undefined &&
    rolloutSettings(live.spec).strategy !== undefined &&
    !usesAnonymousVolumes(view, live.id) &&
    specs.every((spec) => !hasWritableData(spec.TaskTemplate) && !needsOwnNode(spec))
  );
}

const needsOwnNode = ({ EndpointSpec, TaskTemplate }: ServiceSpec): boolean =>
  Boolean(TaskTemplate.Placement?.MaxReplicas) ||
  (TaskTemplate.Networks ?? []).some(({ Target }) => Target === hostNetwork) ||
  (EndpointSpec?.Ports ?? []).some(({ PublishMode }) => PublishMode === 'host');

/**
 * Chooses the rollback target, Docker's `PreviousSpec`. It is normally the spec being replaced. If that version is
 * unproven and the existing target is better, the existing target stays.
 */
function previousFields(
  view: ClusterView,
  service: Readonly<Service>,
  { spec, revisionId, rollback }: SpecChange,
): Pick<Service, 'previousSpec' | 'previousRevisionId'> {
  const { previousSpec, previousRevisionId } = service;
  if (rollback?.isAutomatic) return { previousSpec: undefined, previousRevisionId: undefined };
  // Clients are sent to the previous spec's ports, so a spec whose own ports are still untried must not take its place.
  const isUntried = rollback === undefined && hasUntriedPorts(service);
  const staysPrevious =
    isUntried || (revisionId !== previousRevisionId && isPreviousBetter(view, service, revisionId));
  if (previousSpec === undefined || !staysPrevious)
    return { previousSpec: service.spec, previousRevisionId: service.revisionId };

  const isSameVersion = revisionId === service.revisionId;
  return {
    previousSpec: isSameVersion ? withNewFields(service.spec, spec, previousSpec) : previousSpec,
    previousRevisionId,
  };
}

/** True if only this version serves, with a new writable mount. No rollback may skip it, or those writes would be hidden. */
function servesWithNewMount(view: ClusterView, service: Readonly<Service>): boolean {
  const { id, revisionId, spec, previousSpec = spec } = service;
  const placesOf = ({ TaskTemplate }: Service['spec']): string[] =>
    (TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(({ Source, Target, ReadOnly, VolumeOptions }) =>
      Source && !ReadOnly ? JSON.stringify([Source, VolumeOptions?.Subpath ?? '', Target]) : [],
    );
  const earlier = placesOf(previousSpec);
  if (latestRollout(service).state !== 'running' || placesOf(spec).every((place) => earlier.includes(place)))
    return false;
  const running = view
    .tasksOfService(id)
    .filter(({ status, desiredState }) => status.state === 'running' && desiredState === 'running');
  return running.length > 0 && running.every((task) => task.revisionId === revisionId);
}

function isPreviousBetter(
  view: ClusterView,
  service: Readonly<Service>,
  nextRevisionId: RevisionId,
): boolean {
  const { id, revisionId, previousRevisionId, stableRevisionId } = service;
  if (previousRevisionId === revisionId) return false;
  if (nextRevisionId !== revisionId && servesWithNewMount(view, service)) return false;
  if (stableRevisionId !== undefined) return stableRevisionId === previousRevisionId;
  // No version was ever proven. Keep the spec that preceded an unfinished or failed update.
  const { state, kind } = latestRollout(service);
  if (kind === 'rollback' || state === 'untried') return false;
  if (state === 'failed' || nextRevisionId === revisionId) return true;
  // The replaced version is unproven too. Keep the version before it if some of its tasks are still wanted, or if the
  // update is unfinished and that version ran without crashing.
  const earlier = view.tasksOfService(id).filter((task) => task.revisionId === previousRevisionId);
  const ranWell =
    earlier.some(({ status }) => status.state === 'running' || status.upMs) && !earlier.some(endedByItself);
  return earlier.some(isWanted) || (state === 'running' && ranWell);
}

/**
 * Any write resumes a paused update, as in Swarm, except those that are clearly meant for something else and would cost
 * the few old tasks that are left: scaling down, and a user's own label on a sole replica.
 */
function staysPaused(view: ClusterView, service: Readonly<Service>, sent: ServiceSpec): boolean {
  const { id, spec, stableRevisionId } = service;
  const [before = 0, after = 0] = [spec, sent].map(({ Mode }) => Mode?.Replicated?.Replicas);
  const textOf = (each: ServiceSpec): string => canonical(shownServiceSpec(each));
  const withoutOwnLabels = (each: ServiceSpec): ServiceSpec => ({
    ...each,
    Labels: Object.fromEntries(
      Object.entries(each.Labels ?? {}).filter(([name]) => /^(enxame|traefik)\./i.test(name)),
    ),
  });
  if (after === 0 || after > before || textOf(spec) === textOf(sent)) return false;
  if (textOf(withoutOwnLabels(withReplicas(spec, after))) !== textOf(withoutOwnLabels(sent))) return false;
  const hasOld = view
    .tasksOfService(id)
    .some((task) => task.revisionId === stableRevisionId && isWanted(task));
  return after < before || (after === 1 && hasOld);
}

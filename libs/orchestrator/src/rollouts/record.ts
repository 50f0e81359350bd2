/**
 * Operations on a service's rollout records. The latest records are stored in the service, so a spec and its rollout
 * are always written in one change.
 */
import {
  canScaleToZero,
  isJob,
  type RevisionId,
  type Rollout,
  type Service,
  type ServiceId,
  type ServiceSpec,
  type Task,
  type UpdateConfig,
} from '#libs/model';
import { updateRules, type UpdateRules } from '../policy.js';
import { templateText, unconstrained } from '../template.js';
import { movesPorts } from './moved-ports.js';
import { rolloutSettings } from './settings.js';
import { dockerStatusOf } from './status.js';

/** The most records that a service's row holds. Only automatic rollbacks, which archive nothing, can reach the limit. */
const recordsMax = 30;

export type RecordFields = Pick<Service, 'rollouts' | 'updateStatus' | 'stableRevisionId'>;
export type Recorded = Readonly<Pick<Service, 'id' | 'rollouts' | 'stableRevisionId'>>;
export type NewRollout = Omit<Rollout, 'id' | 'state' | 'stage'> & Partial<Pick<Rollout, 'state' | 'stage'>>;

/** Why a rollout did not succeed. `reason` is worded to follow "due to". */
export type Failure = Pick<Rollout, 'failedTask' | 'code'> & { reason: string };

/** A service has no record only in the moment between loading an old state and converting it. */
export function latestRollout({ id, rollouts }: Recorded): Readonly<Rollout> {
  const to = { number: 1, revisionId: '' as RevisionId };
  return (
    rollouts?.at(-1) ?? {
      id: `${id}.0`,
      kind: 'create',
      to,
      state: 'untried',
      stage: 'watching',
      startedAtMs: 0,
    }
  );
}

export function isOfRollout({ service }: { service: Recorded }, { rolloutId }: Readonly<Task>): boolean {
  return rolloutId === latestRollout(service).id;
}

export function isProven({ revisionId, stableRevisionId }: Readonly<Service>): boolean {
  return revisionId === stableRevisionId;
}

/**
 * True while a user's undo or rollback leaves a version that is proven and has not failed since. The earlier version may
 * no longer work, as on a migrated schema, so this is an update rather than a rescue.
 */
export function leavesProven({ rollouts = [], revisionId, stableRevisionId }: Readonly<Service>): boolean {
  const { kind, request, from } = rollouts.at(-1) ?? {};
  if (kind !== 'rollback' || request === undefined || revisionId === stableRevisionId) return false;
  return from?.revisionId === stableRevisionId && rollouts.at(-2)?.state !== 'failed';
}

/** As `leavesProven`, but not for `docker service rollback`, which keeps Swarm's pace and failure action. */
export function undoesProven(service: Readonly<Service>): boolean {
  return leavesProven(service) && latestRollout(service).request === 'undo';
}

/** True if the latest rollout leaves a version that is not known to work. It must arrive, so its tasks are not held back. */
export function isRescue(service: Readonly<Service>): boolean {
  return service.rollouts?.at(-1)?.kind === 'rollback' && !leavesProven(service);
}

/** True if a rescue has paused because the stable version did not start, which may be for a passing reason. */
export function isPausedRescue(service: Readonly<Service>): boolean {
  return isRescue(service) && isProven(service) && latestRollout(service).stage === 'paused';
}

const programOf = ({ TaskTemplate }: ServiceSpec): string => templateText(unconstrained(TaskTemplate));

/** True if the latest rollout is for a change that replaces no task, such as that of a label. */
export function keepsTasks(service: Readonly<Service>): boolean {
  const { rollouts, previousRevisionId, revisionId, spec, previousSpec = spec } = service;
  const { kind, stage, from, to } = rollouts?.at(-1) ?? {};
  // A new template replaces no task if the tasks already run it, or if only its constraints are new.
  if (kind === 'update') return stage === 'watching' && !isJob(spec) && movesPorts(previousSpec, spec);
  // Leaving a failure must not wait. But a rollback that leaves working ports must try its own, like any change.
  if (kind === 'rollback')
    return (
      leavesWorkingPorts(rollouts!) &&
      !isJob(spec) &&
      movesPorts(previousSpec, spec) &&
      programOf(previousSpec) === programOf(spec)
    );
  return kind === 'check' && from?.number !== to?.number && previousRevisionId === revisionId;
}

/** True if the spec that the latest rollout leaves had no failure, and no ports that were still to be tried. */
function leavesWorkingPorts(rollouts: readonly Rollout[]): boolean {
  const [left, latest] = [rollouts.at(-2), rollouts.at(-1)!];
  if (left === undefined || left.state === 'succeeded') return left !== undefined;
  const verdict = rollouts.slice(0, -1).findLast(({ state }) => state === 'succeeded' || state === 'failed');
  if (verdict?.state === 'failed' || left.to.number !== latest.from?.number) return false;
  const keptSpec = left.kind === 'check' && left.from?.number === left.to.number;
  return keptSpec || left.arePortsChecked === true || (left.kind === 'rollback' && left.author === 'enxame');
}

/** True until such a change's ports are checked. Meanwhile clients are sent to the ports of the previous spec. */
export function holdsEarlierPorts(service: Readonly<Service>): boolean {
  return (
    keepsTasks(service) &&
    latestRollout(service).state === 'running' &&
    !latestRollout(service).arePortsChecked
  );
}

/** True until the tasks are seen to serve the ports that a change has given them. */
export function hasUntriedPorts(service: Readonly<Service>): boolean {
  const { spec, previousSpec = spec } = service;
  return holdsEarlierPorts(service) && movesPorts(previousSpec, spec);
}

/** True while a rollout that replaces no task runs, if the last verdict on these tasks was a failure. */
export function retriesFailure({ rollouts = [], revisionId }: Readonly<Service>): boolean {
  const { state, kind } = rollouts.at(-1) ?? {};
  if (state !== 'running' || (kind !== 'check' && kind !== 'retry')) return false;
  const last = rollouts.findLast((each) => each.state === 'succeeded' || each.state === 'failed');
  return last?.state === 'failed' && last.to.revisionId === revisionId;
}

export function serviceOfRollout(id: string): ServiceId {
  return id.slice(0, Math.max(0, id.lastIndexOf('.'))) as ServiceId;
}

/** Changes the latest record, unless that rollout has already ended. */
export function amended(service: Recorded, fields: Partial<Rollout>): RecordFields {
  const latest = latestRollout(service);
  const next = latest.state === 'running' ? { ...latest, ...fields } : latest;
  return fieldsOf(service, [...(service.rollouts ?? []).slice(0, -1), next]);
}

/** Adds a record. If the one before it is still open, it ends with `ending`. */
export function appended(
  service: Recorded,
  rollout: NewRollout,
  ending: Partial<Rollout> = { state: 'superseded' },
): RecordFields {
  const earlier =
    service.rollouts && amended(service, { ...ending, endedAtMs: rollout.startedAtMs }).rollouts;
  const last = earlier?.at(-1);
  const id = `${service.id}.${Number(last?.id.split('.').at(-1) ?? 0) + 1}`;
  // Carry the served ports over until a rollout succeeds, because until then the tasks do not show them.
  const inherited = last?.servedPorts && last.state !== 'succeeded' && { servedPorts: last.servedPorts };
  const next: Rollout = { state: 'running', stage: 'watching', ...inherited, ...rollout, id };
  return fieldsOf(service, [...(earlier ?? []), next].slice(-recordsMax));
}

function fieldsOf({ stableRevisionId }: Recorded, rollouts: Rollout[]): RecordFields {
  return { rollouts, updateStatus: dockerStatusOf(rollouts.at(-1)!), stableRevisionId };
}

/** Returns the update or rollback settings that apply to the latest rollout. */
export function rolloutRules(service: Readonly<Service>): UpdateRules {
  const { spec } = service;
  const { kind, order, replacingSinceMs } = latestRollout(service);
  if (kind === 'rollback') {
    const own = spec.RollbackConfig?.Monitor;
    const Monitor = own || !undoesProven(service) ? own : spec.UpdateConfig?.Monitor;
    return updateRules({ ...spec.RollbackConfig, Monitor, ...(order && { Order: order }) });
  }
  const config: UpdateConfig = { ...spec.UpdateConfig, ...(order && { Order: order }) };
  // The delay is part of a version's proof, so a proven version that replaces no task does not wait for it again.
  if (replacingSinceMs === undefined && (isProven(service) || kind === 'check')) config.Delay = 0;
  const rules = updateRules(config);
  // Roll back instead of pausing if the service can scale to zero. Pausing relies on the old tasks, and without them
  // the service would wake with the version that failed.
  const cannotPause = rules.failureAction === 'pause' && canScaleToZero(spec);
  return rolloutSettings(spec).strategy !== undefined || cannotPause
    ? { ...rules, failureAction: 'rollback' }
    : rules;
}

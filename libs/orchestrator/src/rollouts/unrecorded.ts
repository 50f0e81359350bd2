/**
 * Versions before 0.7.0 keep no rollout records. They write a service's spec and Docker's `UpdateStatus`, and leave the
 * records unchanged. This file derives a record from those fields, so that no other code needs to know which version
 * wrote them.
 */
import {
  isJob,
  isWanted,
  managersWithout,
  memoized,
  wantedReplicas,
  type ClusterView,
  type Rollout,
  type Service,
  type UpdateState,
} from '#libs/model';
import { isScheduled } from '../cron/labels.js';
import { TemplateComparison } from '../template.js';
import { amended, appended, recordsFeature } from './record.js';
import { isAsleepWithUpdate } from './sleeping.js';
import { dockerStatusOf } from './status.js';

const meanings = {
  updating: { state: 'running', stage: 'replacing' },
  paused: { state: 'failed', stage: 'paused' },
  completed: { state: 'succeeded', stage: 'replaced' },
  rollback_started: { state: 'running', stage: 'replacing' },
  rollback_paused: { state: 'failed', stage: 'paused' },
  rollback_completed: { state: 'succeeded', stage: 'replaced' },
} as const satisfies Record<UpdateState, Partial<Rollout>>;

/** False if the latest record is missing or out of date, or if an older leader might never end it. */
export function isRecorded(view: ClusterView, service: Readonly<Service>): boolean {
  const latest = service.rollouts?.at(-1);
  if (latest?.to.revisionId !== service.revisionId) return false;
  if (dockerStatusOf(latest)?.state !== service.updateStatus?.state) return false;
  const isOnlyWatched = latest.state === 'running' && latest.stage === 'watching';
  return !isOnlyWatched || managersWithout(view, recordsFeature).length === 0;
}

/**
 * Returns the service with records that match its spec and status. Derived records are stored the next time that the
 * records change.
 */
export function withRollouts(view: ClusterView, service: Readonly<Service>): Readonly<Service> {
  if (isRecorded(view, service)) return withServedPorts(service);
  const { updateStatus: status, revisionId, previousRevisionId, release, createdAtMs } = service;
  const isRollback = status?.state.startsWith('rollback') === true;
  const latest = service.rollouts?.at(-1);
  const continues =
    latest?.state === 'running' &&
    latest.to.revisionId === revisionId &&
    isRollback === (latest.kind === 'rollback');
  const why = status?.reason ?? /(?:due to|Cause:) (.*)/s.exec(status?.message ?? '')?.[1];
  const progress: Partial<Rollout> =
    status === undefined
      ? { state: guessedState(view, service, continues), stage: 'watching' }
      : {
          ...meanings[status.state],
          replacingSinceMs: status.startedAtMs,
          endedAtMs: status.completedAtMs,
          message: status.message,
          ...(status.state.endsWith('paused') ? { reason: why } : { cause: why }),
          ...(status.reason !== undefined && { repeatsCause: true }),
        };
  const { rollouts } = continues
    ? amended(service, progress)
    : appended(
        service,
        {
          kind: isRollback ? 'rollback' : previousRevisionId === undefined ? 'create' : 'update',
          to: { number: release?.number ?? 1, revisionId },
          author: release?.author,
          startedAtMs: release?.atMs ?? createdAtMs,
          ...(isRollback && latest && { undoes: latest.id }),
          ...progress,
        },
        isRollback ? { state: 'rolled-back', reason: why } : undefined,
      );
  const isStable = isRollback || progress.state === 'succeeded';
  const earlier = continues ? service.stableRevisionId : previousRevisionId;
  return { ...service, rollouts, stableRevisionId: isStable ? revisionId : earlier };
}

/** Version 0.8.0 has no `servedPorts`. It lists them in the message of the update, which a retry or a rollback may follow. */
const withServedPorts = memoized((service: Readonly<Service>): Readonly<Service> => {
  const listOf = (rollout?: Rollout) => /^the old tasks served (.*)/.exec(rollout?.message ?? '')?.[1];
  const [before, latest] = [service.rollouts!.at(-2), service.rollouts!.at(-1)!];
  const list = listOf(latest) ?? (before?.state === 'succeeded' ? undefined : listOf(before));
  if (list === undefined) return service;
  const listed = Object.fromEntries(list.match(/\d+/g)!.map((port) => [port, 'one' as const]));
  const message = listOf(latest) ? undefined : latest.message;
  const servedPorts = { ...listed, ...latest.servedPorts };
  return { ...service, rollouts: service.rollouts!.with(-1, { ...latest, message, servedPorts }) };
});

/** Without an `UpdateStatus`, infers the state from the current tasks, as versions before 0.7.0 did. */
function guessedState(view: ClusterView, service: Readonly<Service>, isNew: boolean): Rollout['state'] {
  if (isJob(service.spec))
    return isNew && !isScheduled(view, service) ? stateOfRun(view, service) : 'succeeded';
  if (isAsleepWithUpdate(view, service)) return 'running';
  if (isScheduled(view, service) || wantedReplicas(service) === 0) return isNew ? 'untried' : 'succeeded';
  const templates = new TemplateComparison(view);
  const tasks = view.tasksOfService(service.id).map((task) => ({
    task,
    isOld: !templates.sameButForConstraints(task.revisionId, service.revisionId),
  }));
  const works = tasks.some(
    ({ task, isOld }) => !isOld && ['running', 'complete'].includes(task.status.state),
  );
  return works && !tasks.some(({ task, isOld }) => isOld && isWanted(task)) ? 'succeeded' : 'running';
}

function stateOfRun(view: ClusterView, { id, spec, revisionId }: Readonly<Service>): Rollout['state'] {
  const run = view.tasksOfService(id).filter((task) => task.revisionId === revisionId);
  if (run.some((task) => isWanted(task) && task.status.state !== 'complete')) return 'running';
  const slotsWith = (...states: string[]) =>
    new Set(
      run
        .filter(({ status }) => states.includes(status.state))
        .map(({ slot, nodeId }) => (spec.Mode?.GlobalJob ? nodeId : slot)),
    );
  const completed = slotsWith('complete');
  if ([...slotsWith('failed', 'rejected')].some((slot) => !completed.has(slot))) return 'failed';
  const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = spec.Mode?.ReplicatedJob ?? {};
  return completed.size >= TotalCompletions ? 'succeeded' : 'running';
}

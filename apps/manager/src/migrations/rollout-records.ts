/**
 * Formats 1 to 5 have no rollout records, only a service's spec and Docker's `UpdateStatus`. Format 7 lists a rollout's
 * served ports in its message. Pure.
 */
import {
  isJob,
  isWanted,
  wantedReplicas,
  type Change,
  type ClusterView,
  type Rollout,
  type Service,
  type UpdateState,
} from '#libs/model';
import {
  amended,
  appended,
  dockerStatusOf,
  isAsleepWithUpdate,
  isScheduled,
  TemplateComparison,
} from '#libs/orchestrator';

const meanings = {
  updating: { state: 'running', stage: 'replacing' },
  paused: { state: 'failed', stage: 'paused' },
  completed: { state: 'succeeded', stage: 'replaced' },
  rollback_started: { state: 'running', stage: 'replacing' },
  rollback_paused: { state: 'failed', stage: 'paused' },
  rollback_completed: { state: 'succeeded', stage: 'replaced' },
} as const satisfies Record<UpdateState, Partial<Rollout>>;

type Records = Pick<Service, 'rollouts' | 'stableRevisionId'>;

export function addRolloutRecords(view: ClusterView): Change[] {
  return [...view.services.all()].flatMap((service) => {
    const fields = isRecorded(service) ? withServedPorts(service) : derivedRecords(view, service);
    return fields
      ? { op: 'patch', table: 'services', id: service.id, ifVersion: service.version, fields }
      : [];
  });
}

/** A manager without records may have written the service after one that kept them. */
function isRecorded({ rollouts, revisionId, updateStatus }: Readonly<Service>): boolean {
  const latest = rollouts?.at(-1);
  return latest?.to.revisionId === revisionId && dockerStatusOf(latest)?.state === updateStatus?.state;
}

function derivedRecords(view: ClusterView, service: Readonly<Service>): Records {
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
  return { rollouts, stableRevisionId: isStable ? revisionId : earlier };
}

/** A retry or a rollback may follow the update that has the list. */
function withServedPorts({ rollouts = [] }: Readonly<Service>): Records | undefined {
  const listOf = (rollout?: Rollout) => /^the old tasks served (.*)/.exec(rollout?.message ?? '')?.[1];
  const [before, latest] = [rollouts.at(-2), rollouts.at(-1)!];
  const inherited = before?.state === 'succeeded' || latest.servedPorts ? undefined : listOf(before);
  const ports = (listOf(latest) ?? inherited)?.match(/\d+/g);
  if (!ports) return undefined;
  const listed = Object.fromEntries(ports.map((port) => [port, 'one' as const]));
  const message = listOf(latest) ? undefined : latest.message;
  const servedPorts = { ...listed, ...latest.servedPorts };
  return { rollouts: rollouts.with(-1, { ...latest, message, servedPorts }) };
}

/** Without an `UpdateStatus`, infers the state from the current tasks. */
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

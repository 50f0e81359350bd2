/** Copies the state of a service's rollout into its step. The tasks supply the progress text. Pure. */
import {
  isWanted,
  serviceLabels,
  portWaitOf,
  wantedReplicas,
  type ClusterView,
  type Node,
  type Rollout,
  type Service,
  type Task,
} from '#libs/model';
import {
  blockageOf,
  currentTasksOf,
  findRollout,
  isHalted,
  isScheduled,
  latestRollout,
  liveTasksOf,
  rolloutSettings,
  rolloutWaitOf,
  taskFailure,
  TemplateComparison,
} from '#libs/orchestrator';
import { whyWorkIsLost } from '../../data/standbys/lost-work.js';
import { type Step } from './deployment-table.js';
import { runsOnce } from './stack-content.js';

export type Verdict = Pick<Step, 'state' | 'text' | 'isOverridden'>;

export function judgeService(view: ClusterView, step: Step): Verdict {
  const service = view.services.get(step.objectId ?? '');
  if (service === undefined) return { state: 'failed', text: 'removed by somebody else', isOverridden: true };
  if (step.failure !== undefined)
    return runsOnce(view, service.spec)
      ? judgeLastTry(view, service, step.failure)
      : judgeRollback(service, step.failure);
  const rollout = findRollout(view, step.rolloutId ?? '');
  // A paused rollout stays `failed` when it is rolled back, so check whether the latest rollout undoes it.
  const isTakenBack =
    rollout?.state === 'failed' && !step.isJob && latestRollout(service).undoes === rollout.id;
  if (rollout?.state === 'rolled-back' || isTakenBack) return judgeRollback(service, causeOf(rollout));
  // No node accepts the changed service, as after a typo in a constraint. All its tasks have stopped.
  if (rollout?.code === 'no-node' && step.hasWritten && !isScheduled(view, service))
    return { state: 'failed', text: causeOf(rollout) };
  switch (rollout?.state) {
    case 'running':
      return rollout.overdue
        ? { state: 'failed', text: rollout.overdue }
        : progressOf(view, step, service, rollout);
    case 'succeeded':
    case 'untried':
      return { state: 'done', text: resultOf(view, service, rollout) };
    case 'failed':
      return step.isJob && !mayRunAgain(view, service)
        ? judgeLastTry(view, service, causeOf(rollout))
        : { state: 'failed', text: causeOf(rollout) };
    case 'superseded':
    case undefined:
      return { state: 'failed', text: 'changed by somebody else', isOverridden: true };
  }
}

export function resultOf(view: ClusterView, service: Readonly<Service>, { state, reason }: Rollout): string {
  if (isScheduled(view, service)) return 'scheduled';
  if (state === 'untried') return `untried: ${reason}`;
  return runsOnce(view, service.spec) ? 'completed' : countOf(view, service).text + leftBehind(view, service);
}

/** A job that has been given up is not started again, but its last try may still complete. */
function judgeLastTry(view: ClusterView, job: Readonly<Service>, cause: string): Verdict {
  if (mayRunAgain(view, job)) return { state: 'running', text: `${cause}; waiting for its last try to end` };
  return hasCompletedTask(view, job) && !isUnfinished(view, job)
    ? { state: 'done', text: 'completed after failed tries' }
    : { state: 'failed', text: cause };
}

function judgeRollback(service: Readonly<Service>, cause: string): Verdict {
  const back = latestRollout(service);
  if (back.state === 'failed')
    return { state: 'failed', text: `${cause}; the rollback failed too: ${causeOf(back)}` };
  if (back.state !== 'running' || back.kind === 'update')
    return { state: 'rolled-back', text: `rolled back: ${cause}` };
  return back.overdue
    ? { state: 'failed', text: `${cause}; the old version cannot start yet: ${back.overdue}` }
    : { state: 'running', text: `rolling back: ${cause}` };
}

function causeOf({ reason = 'it failed', failedTask }: Rollout): string {
  if (failedTask?.error === undefined) return reason;
  // Replace Swarm's wording, which has only the task's ID, with the task's error.
  return `${reason.replace(taskFailure(failedTask.id), 'a task failed')}: ${failedTask.error}`;
}

function progressOf(view: ClusterView, step: Step, service: Readonly<Service>, rollout: Rollout): Verdict {
  const { spec, updateStatus } = service;
  const { strategy, isManual } = rolloutSettings(spec);
  // Wait only while the labels ask for a manual promotion. Without them, the rollout is about to go on by itself.
  if (rolloutWaitOf(view, service)?.awaits === 'promotion' && strategy !== undefined && isManual)
    return { state: 'waiting', text: `waiting for "enxame rollout promote ${spec.Name}"` };
  if (updateStatus?.state === 'updating' && serviceLabels.rollout.strategy.isSetOn(spec))
    return { state: 'running', text: updateStatus.message };
  if (isScheduled(view, service)) return { state: 'running', text: 'checking' };
  const blockage = blockageOf(view, service);
  if (blockage !== undefined) return { state: 'running', text: blockage };
  const { running, wanted, isComplete, text } = countOf(view, service);
  if (step.isJob) return { state: 'running', text: running > 0 ? 'running' : 'starting' };
  const wait = portWaitText(view, service, rollout);
  if (rollout.stage === 'replacing')
    return { state: 'running', text: `updating: ${running}/${wanted} tasks${wait}` };
  const hasStarted = step.action === 'create' && isComplete && running > 0;
  return { state: hasStarted ? 'ready' : 'running', text: text + wait };
}

function countOf(view: ClusterView, service: Readonly<Service>) {
  const templates = new TemplateComparison(view);
  const live = liveTasksOf(view, service);
  const running = live.filter(
    (task) => task.status.state === 'running' && templates.runsButForConstraints(task, service.revisionId),
  ).length;
  const wanted = wantedReplicas(service) ?? new Set(live.map(({ nodeId }) => nodeId)).size;
  const hasExited = running < wanted && live.length === running && hasCompletedTask(view, service);
  return {
    running,
    wanted,
    isComplete: running >= wanted && running === live.length,
    text: `${running}/${wanted} running${hasExited ? `, ${wanted - running} exited with code 0` : ''}`,
  };
}

/**
 * Names the nodes that still run a global service's old version. A task is not replaced on a node that accepts no new
 * tasks, such as a paused one.
 */
export function nodesLeftBehind(view: ClusterView, service: Readonly<Service>): Readonly<Node>[] {
  const templates = new TemplateComparison(view);
  return (service.spec.Mode?.Global ? liveTasksOf(view, service) : [])
    .filter((task) => !templates.runsButForConstraints(task, service.revisionId))
    .flatMap(({ nodeId = '' }) => view.nodes.get(nodeId) ?? []);
}

function leftBehind(view: ClusterView, service: Readonly<Service>): string {
  const nodes = nodesLeftBehind(view, service).map(({ description }) => description.hostname);
  return nodes.length === 0
    ? ''
    : `; the old version stays on ${nodes.join(', ')}, where no new task can start`;
}

function portWaitText(view: ClusterView, service: Readonly<Service>, rollout: Rollout): string {
  const waiting = liveTasksOf(view, service).find(({ status }) => portWaitOf(status));
  const wait = waiting?.status.message ?? (rollout.awaitedPort === undefined ? undefined : rollout.message);
  return wait === undefined ? '' : `, ${wait}`;
}

export function hasCompletedTask(view: ClusterView, service: Readonly<Service>): boolean {
  return currentTasksOf(view, service).some(({ status }) => status.state === 'complete');
}

/** True while stopping or updating the service could interrupt a migration. */
export function isRunningJob(view: ClusterView, service: Readonly<Service> | undefined): boolean {
  if (service === undefined || !runsOnce(view, service.spec)) return false;
  return liveTasksOf(view, service).some(({ status }) =>
    ['ready', 'starting', 'running'].includes(status.state),
  );
}

/** True while a job has a task that runs, or that its restart policy may still replace, or a replica whose turn is yet to come. */
export function mayRunAgain(view: ClusterView, service: Readonly<Service>): boolean {
  const tasks = view.tasksOfService(service.id);
  if (tasks.some((task) => isWanted(task) && task.status.state !== 'complete')) return true;
  const slots = new Set(currentTasksOf(view, service).map(({ slot }) => slot));
  const { TotalCompletions = 0 } = service.spec.Mode?.ReplicatedJob ?? {};
  return slots.size > 0 && slots.size < TotalCompletions && !isHalted(service) && !isScheduled(view, service);
}

/** True if no task of the current spec has started a container. */
export function hasNeverStarted(view: ClusterView, service: Readonly<Service>): boolean {
  const started = ['starting', 'running', 'complete', 'failed', 'shutdown'];
  return !currentTasksOf(view, service).some(({ status }) => started.includes(status.state));
}

/** True for a paused update, a halted service, or a job that failed or lost its work. Only a new write retries those. */
export function needsAnotherTry(view: ClusterView, service: Readonly<Service>): boolean {
  if (!runsOnce(view, service.spec))
    return service.updateStatus?.state.endsWith('paused') || isHalted(service);
  return isUnfinished(view, service) || whyWorkIsLost(view, service) !== undefined;
}

function isUnfinished(view: ClusterView, service: Readonly<Service>): boolean {
  const run = currentTasksOf(view, service);
  const slotOf = ({ slot, nodeId }: Readonly<Task>) => (service.spec.Mode?.GlobalJob ? nodeId : slot);
  const completed = new Set(run.filter(({ status }) => status.state === 'complete').map(slotOf));
  const isCutShort = isHalted(service) && latestRollout(service).state === 'failed';
  if (isCutShort && completed.size < (service.spec.Mode?.ReplicatedJob?.TotalCompletions ?? 1)) return true;
  return (
    liveTasksOf(view, service).length === 0 &&
    run.some((task) => ['failed', 'rejected'].includes(task.status.state) && !completed.has(slotOf(task)))
  );
}

/** True if the service's latest rollout succeeded and all its tasks are running, or if it has nothing to run. */
export function isUp(view: ClusterView, service: Readonly<Service>): boolean {
  const { state } = latestRollout(service);
  if (state !== 'succeeded') return state === 'untried';
  return liveTasksOf(view, service).every(({ status }) => status.state === 'running');
}

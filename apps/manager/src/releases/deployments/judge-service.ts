/**
 * Determines the state of a service's step. The rollout decides the outcome, except where the tasks show that a server
 * has exited for good, or that a failed job has completed after all. The tasks also supply the progress text. Pure.
 */
import {
  formatDuration,
  isTerminal,
  isWanted,
  serviceLabels,
  waitingForPorts,
  wantedReplicas,
  type ClusterView,
  type Node,
  type Rollout,
  type Service,
  type Task,
} from '#libs/model';
import {
  findRollout,
  holdOn,
  isHalted,
  isScheduled,
  latestRollout,
  loopLifeMsOf,
  mayRunUnseen,
  nodesMeantFor,
  refutationOf,
  rolloutRules,
  rolloutSettings,
  rolloutWaitOf,
  stableVersion,
  TemplateComparison,
} from '#libs/orchestrator';
import { whyWorkIsLost } from '../../data/standbys/lost-work.js';
import { jobsAwaitedBy, type Step } from './deployment-table.js';
import { hasCrashedSince, replicasOf } from './final-verdict.js';
import { isServer } from './one-off-services.js';
import { runsOnce } from './stack-content.js';

export interface Verdict extends Pick<Step, 'state' | 'text' | 'isOverridden'> {
  /**
   * A task is waiting for a node, a volume or a dependency. A rollout would wait forever, so the deployment sets a time
   * limit.
   */
  isBlocked?: boolean;
  /** A shorter limit than the usual one. */
  blockedMsMax?: number;
}

export function judgeService(view: ClusterView, step: Step): Verdict {
  const service = view.services.get(step.objectId ?? '');
  if (service === undefined) return { state: 'failed', text: 'removed by somebody else', isOverridden: true };
  const rollout = findRollout(view, step.rolloutId ?? '');
  const unseen = step.isJob ? liveTasks(view, service).find((task) => mayRunUnseen(view, task)) : undefined;
  if (unseen !== undefined && rollout?.to.revisionId === service.revisionId) {
    const { hostname } = view.nodes.get(unseen.nodeId!)!.description;
    return {
      state: 'running',
      text: `waiting for ${hostname}, which is down and may still run it`,
      isBlocked: true,
    };
  }
  // No node accepts the changed service, as after a typo in a constraint. All its tasks have stopped, so the step must
  // not count as a success.
  if (rollout?.code === 'no-node' && step.hasWritten && !isScheduled(view, service))
    return rollout.to.revisionId === service.revisionId
      ? { state: 'failing', text: causeOf(rollout) }
      : { state: 'failed', text: 'changed by somebody else', isOverridden: true };
  if ((rollout?.state === 'succeeded' || rollout?.state === 'untried') && hasStoppedServing(view, service))
    return {
      state: 'failed',
      text: `it exited with code 0, and its restart policy leaves it down. Set restart: always, or run "docker service update --force ${service.spec.Name}"`,
    };
  // A paused rollout stays `failed` when it is rolled back, so check whether the latest rollout undoes it.
  const isTakenBack =
    rollout?.state === 'failed' && !step.isJob && latestRollout(service).undoes === rollout.id;
  if (rollout?.state === 'rolled-back' || isTakenBack) return judgeRollback(view, service, rollout);
  switch (rollout?.state) {
    case 'running': {
      const withoutNode = judgeWithoutNode(view, service);
      if (withoutNode !== undefined) return withoutNode;
      // A service with nothing to run has no progress to show. Its rollout is open only until the leader evaluates it.
      const isAtRest =
        isScheduled(view, service) || (!step.hasWritten && liveTasks(view, service).length === 0);
      if (isAtRest) return { state: 'running', text: 'checking' };
      const progress = progressOf(view, service, rollout);
      // As with an update, the dependents wait, because a change of mode may still be rolled back.
      return step.action === 'recreate' && progress.state === 'ready'
        ? { ...progress, state: 'running' }
        : progress;
    }
    case 'succeeded':
      return {
        state: 'done',
        text: step.isJob ? 'completed' : countOf(view, service).text + leftBehind(view, service),
      };
    case 'untried':
      return { state: 'done', text: isScheduled(view, service) ? 'scheduled' : `untried: ${rollout.reason}` };
    case 'failed': {
      const hasEnded =
        step.isJob && rollout.to.revisionId === service.revisionId && !mayRunAgain(view, service);
      if (hasEnded && hasCompletedTask(view, service) && !isUnfinished(view, service))
        return { state: 'done', text: 'completed after failed tries' };
      const mayRecover = step.isJob
        ? mayRunAgain(view, service)
        : !isPaused(service) && liveTasks(view, service).length > 0;
      return { state: mayRecover ? 'failing' : 'failed', text: causeOf(rollout) };
    }
    case 'superseded':
    case undefined:
      return { state: 'failed', text: 'changed by somebody else', isOverridden: true };
  }
}

function judgeRollback(view: ClusterView, service: Readonly<Service>, rollout: Rollout): Verdict {
  const back = latestRollout(service);
  const cause = causeOf(rollout);
  if (back.undoes !== rollout.id || back.state === 'succeeded' || back.state === 'untried')
    return { state: 'rolled-back', text: `rolled back: ${cause}` };
  if (back.state !== 'running')
    return { state: 'failed', text: `${cause}; the rollback failed too: ${causeOf(back)}` };
  return {
    state: 'running',
    text: `rolling back: ${cause}`,
    isBlocked: Boolean(blockageOf(view, service)),
  };
}

/** True if a replica that takes requests has exited with code 0, and will not be restarted. */
function hasStoppedServing(view: ClusterView, service: Readonly<Service>): boolean {
  if (wantedReplicas(service) === 0 || !hasCompletedTask(view, service)) return false;
  const { wanted, resting } = replicasOf(view, service);
  const left = view.tasksOfService(service.id).filter(isWanted).length;
  return (left === 0 || (resting > 0 && left < wanted)) && isServer(view, service.spec);
}

/** Judges a global service or job if none of its nodes can take a task. Its rollout would wait for them forever. */
function judgeWithoutNode(view: ClusterView, service: Readonly<Service>): Verdict | undefined {
  const { Mode: mode } = service.spec;
  if (!(mode?.Global ?? mode?.GlobalJob) || isScheduled(view, service)) return undefined;
  if (liveTasks(view, service).length > 0) return undefined;
  const nodes = nodesMeantFor(view, service);
  if (nodes.some(({ status, spec }) => status.state === 'ready' && spec.Availability === 'active'))
    return undefined;
  return nodes.length === 0
    ? { state: 'running', text: 'checking' }
    : { state: 'running', text: 'all its nodes are down, paused or drained', isBlocked: true };
}

function causeOf({ reason = 'it failed', failedTask }: Rollout): string {
  const error = failedTask?.error;
  if (error === undefined || reason.includes(error)) return reason;
  // Swarm's wording has only the task's ID.
  return `${reason.replace(/^failure or early termination of task \S+$/, 'a task failed')}: ${error}`;
}

function progressOf(view: ClusterView, service: Readonly<Service>, rollout: Rollout): Verdict {
  const { spec, updateStatus } = service;
  const { strategy: chosen, isManual } = rolloutSettings(spec);
  // Without these labels, the rollout is about to go on by itself.
  if (rolloutWaitOf(view, service)?.awaits === 'promotion' && chosen !== undefined && isManual)
    return { state: 'waiting', text: `waiting for "enxame rollout promote ${spec.Name}"` };
  // With these labels, the rollout has its own progress messages and time limits.
  const { strategy, deadlineMs } = serviceLabels.rollout;
  if (updateStatus?.state === 'updating' && (strategy.isSetOn(spec) || deadlineMs.isSetOn(spec)))
    return { state: 'running', text: updateStatus.message };
  const blockage = blockageOf(view, service);
  if (blockage !== undefined) return { state: 'running', text: blockage, isBlocked: true };
  const { running, wanted, isComplete, text } = countOf(view, service);
  if (runsOnce(view, spec))
    return { state: 'running', text: running > 0 ? `running${drainWaitOf(view, service)}` : 'starting' };
  const wait = portWaitOf(view, service, rollout) || crashWaitOf(view, service);
  // An updated service's dependents wait until its rollout succeeds, because it may still be rolled back.
  if (rollout.kind === 'update' || (rollout.kind === 'retry' && stableVersion(service) !== undefined))
    return { state: 'running', text: `updating: ${running}/${wanted} tasks${wait}` };
  return { state: isComplete && running > 0 ? 'ready' : 'running', text: text + wait };
}

function countOf(view: ClusterView, service: Readonly<Service>) {
  const templates = new TemplateComparison(view);
  const live = liveTasks(view, service);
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
  return (service.spec.Mode?.Global ? liveTasks(view, service) : [])
    .filter((task) => !templates.runsButForConstraints(task, service.revisionId))
    .flatMap(({ nodeId = '' }) => view.nodes.get(nodeId) ?? []);
}

function leftBehind(view: ClusterView, service: Readonly<Service>): string {
  const nodes = nodesLeftBehind(view, service).map(({ description }) => description.hostname);
  return nodes.length === 0
    ? ''
    : `; the old version stays on ${nodes.join(', ')}, where no new task can start`;
}

function drainWaitOf(view: ClusterView, job: Readonly<Service>): string {
  const drained = [...view.nodes.all()].find((node) =>
    jobsAwaitedBy(view, node).some(({ id }) => id === job.id),
  );
  return drained === undefined ? '' : `; the drain of ${drained.description.hostname} waits for it`;
}

function portWaitOf(view: ClusterView, service: Readonly<Service>, rollout: Rollout): string {
  const messages = [...liveTasks(view, service).map(({ status }) => status.message), rollout.message];
  const wait = messages.find((message) => message?.startsWith(waitingForPorts));
  return wait === undefined ? '' : `, ${wait}`;
}

/** After crashes, the rollout asks a task's node for a longer uptime than the service's settings do. */
function crashWaitOf(view: ClusterView, service: Readonly<Service>): string {
  if (!hasCrashedSince(view, service, 0) && loopLifeMsOf(view, service) === 0) return '';
  const { monitorMs, delayMs } = rolloutRules(service);
  const awaited = liveTasks(view, service).flatMap(({ reportAfterMs = [], status }) =>
    reportAfterMs.filter((ms) => ms > Math.max(monitorMs, delayMs, status.upMs ?? 0)),
  );
  if (awaited.length === 0) return '';
  const seconds = Math.ceil(Math.max(...awaited) / 1_000);
  return `, waiting until it has run for ${formatDuration(seconds * 1_000)}, because it has crashed`;
}

function blockageOf(view: ClusterView, service: Readonly<Service>): string | undefined {
  return liveTasks(view, service)
    .filter((task) => task.status.state !== 'running' && holdOn(view, task) === undefined)
    .map(({ status, waitsFor }) => status.error || waitsFor)
    .find(Boolean);
}

function liveTasks(view: ClusterView, { id }: Readonly<Service>): Readonly<Task>[] {
  return view.tasksOfService(id).filter((task) => isWanted(task) && !isTerminal(task.status.state));
}

function isPaused({ updateStatus }: Readonly<Service>): boolean {
  return updateStatus?.state.endsWith('paused') === true;
}

export function hasCompletedTask(view: ClusterView, { id, revisionId }: Readonly<Service>): boolean {
  return view
    .tasksOfService(id)
    .some((task) => task.revisionId === revisionId && task.status.state === 'complete');
}

/** True while stopping or updating the service could interrupt a migration. */
export function isRunningJob(view: ClusterView, service: Readonly<Service> | undefined): boolean {
  if (service === undefined || !runsOnce(view, service.spec)) return false;
  return liveTasks(view, service).some(({ status }) =>
    ['ready', 'starting', 'running'].includes(status.state),
  );
}

/** True while a job has a task that runs, or that its restart policy may still replace, or a replica whose turn is yet to come. */
export function mayRunAgain(view: ClusterView, service: Readonly<Service>): boolean {
  const tasks = view.tasksOfService(service.id);
  if (tasks.some((task) => isWanted(task) && task.status.state !== 'complete')) return true;
  const slots = new Set(
    tasks.flatMap(({ revisionId, slot }) => (revisionId === service.revisionId ? slot : [])),
  );
  const { TotalCompletions = 0 } = service.spec.Mode?.ReplicatedJob ?? {};
  return slots.size > 0 && slots.size < TotalCompletions && !isHalted(service) && !isScheduled(view, service);
}

/** True if no task of the current spec has started a container. */
export function hasNeverStarted(view: ClusterView, { id, revisionId }: Readonly<Service>): boolean {
  return view
    .tasksOfService(id)
    .every(
      (task) =>
        task.revisionId !== revisionId ||
        !['starting', 'running', 'complete', 'failed', 'shutdown'].includes(task.status.state),
    );
}

/** A paused update, a halted service, or a job that failed or lost its work is retried only if its spec is written again. */
export function needsAnotherTry(view: ClusterView, service: Readonly<Service>): boolean {
  if (!runsOnce(view, service.spec)) return isPaused(service) || isHalted(service);
  return isUnfinished(view, service) || whyWorkIsLost(view, service) !== undefined;
}

function isUnfinished(view: ClusterView, service: Readonly<Service>): boolean {
  const run = view.tasksOfService(service.id).filter(({ revisionId }) => revisionId === service.revisionId);
  const slotOf = ({ slot, nodeId }: Readonly<Task>) => (service.spec.Mode?.GlobalJob ? nodeId : slot);
  const completed = new Set(run.filter(({ status }) => status.state === 'complete').map(slotOf));
  const isCutShort = isHalted(service) && latestRollout(service).state === 'failed';
  if (isCutShort && completed.size < (service.spec.Mode?.ReplicatedJob?.TotalCompletions ?? 1)) return true;
  return (
    liveTasks(view, service).length === 0 &&
    run.some((task) => ['failed', 'rejected'].includes(task.status.state) && !completed.has(slotOf(task)))
  );
}

/** True if the service's latest rollout succeeded and all its tasks are running, or if it has nothing to run. */
export function isUp(view: ClusterView, service: Readonly<Service>): boolean {
  const { state } = latestRollout(service);
  if (state !== 'succeeded') return state === 'untried';
  return (
    isProven(view, service) && liveTasks(view, service).every(({ status }) => status.state === 'running')
  );
}

/** True if the service's latest rollout succeeded, and no later failure has refuted its version. */
export const isProven = (view: ClusterView, service: Readonly<Service>): boolean =>
  latestRollout(service).state === 'succeeded' &&
  (stableVersion(service)?.revisionId === service.revisionId || !refutationOf(view, service));

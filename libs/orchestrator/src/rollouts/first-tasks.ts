/**
 * Keeps a working version's tasks until the next version proves itself. Otherwise all would be replaced before the
 * first new one crashes.
 */
import { isWanted, type Task } from '#libs/model';
import { updateRules, type UpdateRules } from '../policy.js';
import type { ServiceBoard, Slot } from '../service-board.js';
import { takesRequests } from '../takes-requests.js';
import { isWriter } from '../task-data.js';
import { endedByItself, isLive, isUnplaceable } from '../task-predicates.js';
import { limits } from './limits.js';
import { rolloutsAround } from './lookup.js';
import { isOfRollout, isProven, latestRollout, leavesProven, rolloutRules, undoesProven } from './record.js';
import { hasRunFor, proofMsOf } from './uptime.js';

/**
 * Returns how many more running tasks the rollout may replace now. `successors` are the tasks that it has created. The
 * first of them must outlive the monitor time, and the later ones the delay.
 */
export function roomAmongServing(
  board: ServiceBoard,
  rules: UpdateRules,
  successors: readonly Readonly<Task>[],
): number {
  if (undoesProven(board.service)) return roomInUndo(board, rules, successors.filter(isWanted));
  const tried = tasksOnTrial(board, rules);
  return tried === undefined ? Infinity : rules.parallelism - tried.length;
}

/** True while no new task has outlived the monitor time. With start-first, their predecessors serve beside them until then. */
export function isOnFirstTrial(board: ServiceBoard): boolean {
  return tasksOnTrial(board, rolloutRules(board.service)) !== undefined;
}

/** The slots whose tasks a running update is trying. Removing them would put an old task on trial in their place. */
export function slotsOnTrial(board: ServiceBoard): Slot[] {
  if (latestRollout(board.service).state !== 'running') return [];
  const rules = rolloutRules(board.service);
  const tried = new Set(
    tasksOnTrial(board, rules)
      ?.slice(0, rules.parallelism)
      .map(({ id }) => id),
  );
  return board.sortedSlots().filter(({ tasks }) => tasks.some(({ id }) => tried.has(id)));
}

/** Undefined if there is no trial, or a task has passed it. A retry inherits the tasks of the try that failed. */
function tasksOnTrial(board: ServiceBoard, rules: UpdateRules): Readonly<Task>[] | undefined {
  if (!risksVisitors(board, rules)) return undefined;
  const trialMs = latestRollout(board.service).isDeployed
    ? rules.monitorMs
    : Math.min(rules.monitorMs, limits.firstTrialMs);
  const isOnTrial = (task: Readonly<Task>): boolean =>
    isWanted(task) &&
    board.isCurrent(task) &&
    (task.cause !== 'scale' || board.isRunning(task) || isStartingReplica(board, task));
  const tried = board.sortedSlots().flatMap(({ tasks }) => {
    const ended = tasks.filter((task) => isOfRollout(board, task) && endedByItself(task));
    const live = tasks.filter(isOnTrial);
    // Leave an early crash to the failure ratio, so that it does not hold up the rollout forever.
    return ended.length > 0 ? [...ended, ...live].filter((task) => hasRunFor(board, task, trialMs)) : live;
  });
  return tried.some((task) => hasRunFor(board, task, trialMs)) ? undefined : tried;
}

/**
 * Whether the task is an added replica that is starting. Once it runs, the only running task can be replaced without an
 * outage.
 */
export function isStartingReplica(board: ServiceBoard, task: Readonly<Task>): boolean {
  if (task.cause !== 'scale') return false;
  // A writer may be waiting for the old task to stop. Other tasks wait only for their dependencies.
  if (task.desiredState !== 'running' && (board.isSingleWriter(task) || isWriter(board.input.view, task)))
    return false;
  return isLive(task) && !board.isRunning(task) && !isUnplaceable(task);
}

function roomInUndo(board: ServiceBoard, rules: UpdateRules, wanted: readonly Readonly<Task>[]): number {
  const { RollbackConfig, UpdateConfig } = board.service.spec;
  const { delayMs } = updateRules(RollbackConfig ?? UpdateConfig);
  const proofMs = proofMsOf({ ...rules, delayMs });
  const waitMs = wanted.some((task) => hasRunFor(board, task, proofMs)) ? delayMs : proofMs;
  return rules.parallelism - wanted.filter((task) => !hasRunFor(board, task, waitMs)).length;
}

function risksVisitors(board: ServiceBoard, { failureAction }: UpdateRules): boolean {
  const { service, input } = board;
  return (
    (latestRollout(service).kind !== 'rollback' || returnsToFailure(board)) &&
    failureAction !== 'continue' &&
    // A canary or blue-green rollout has had its trial.
    service.rollout === undefined &&
    !isProven(service) &&
    (latestRollout(service).isDeployed === true || takesRequests(input.view, service)) &&
    board.tasks().some((task) => task.revisionId === service.stableRevisionId && isWanted(task))
  );
}

/** As in Swarm, a second `docker service rollback` returns to the version that the first one left. */
function returnsToFailure({ input, service }: ServiceBoard): boolean {
  if (!leavesProven(service)) return false;
  const earlier = rolloutsAround(input.view, latestRollout(service).id)?.rollouts ?? [];
  const last = earlier.findLast(
    ({ to, state }) => to.revisionId === service.revisionId && state !== 'running',
  );
  return last?.state === 'failed' || last?.state === 'rolled-back';
}

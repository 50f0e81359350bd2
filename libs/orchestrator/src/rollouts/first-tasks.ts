/**
 * A version that works gives up its tasks only as the next one proves itself. Tasks are replaced so quickly that all
 * would be gone before the first new one crashes.
 */
import { isWanted, type Task } from '#libs/model';
import { updateRules, type UpdateRules } from '../policy.js';
import type { ServiceBoard } from '../service-board.js';
import { takesRequests } from '../takes-requests.js';
import { endedByItself } from '../task-predicates.js';
import { ownTime } from '../term.js';
import { latestOf, undoesProven } from './record.js';
import { hasRunFor, proofMsOf } from './uptime.js';

/** For this long after a crash, a proven version counts as failing. */
const crashMemoryMs = 60_000;
/** Swarm does not wait for the monitor time between tasks, so users may have chosen a long one. */
const trialMsMax = 10_000;

/**
 * Returns how many more running tasks the rollout may replace now. `successors` are the tasks that it has created. The
 * first of them must outlive the monitor time, and the later ones the delay.
 */
export function roomAmongServing(
  board: ServiceBoard,
  rules: UpdateRules,
  successors: readonly Readonly<Task>[],
): number {
  const waits = waitsOf(board, rules);
  if (waits === undefined || hasJustCrashed(board)) return Infinity;
  const wanted = successors.filter(isWanted);
  const waitMs = wanted.some((task) => hasRunFor(board, task, waits.firstMs)) ? waits.laterMs : waits.firstMs;
  return rules.parallelism - wanted.filter((task) => !hasRunFor(board, task, waitMs)).length;
}

/** Undefined if nothing is known to be lost by replacing the tasks at full speed. */
function waitsOf(board: ServiceBoard, rules: UpdateRules): Record<'firstMs' | 'laterMs', number> | undefined {
  const { service, input } = board;
  if (undoesProven(service)) {
    const { delayMs } = updateRules(service.spec.RollbackConfig ?? service.spec.UpdateConfig);
    return { firstMs: proofMsOf({ ...rules, delayMs }), laterMs: delayMs };
  }
  const isAtRisk =
    latestOf(service).kind === 'update' &&
    rules.failureAction !== 'continue' &&
    // A canary or blue-green rollout has had its trial.
    service.rollout === undefined &&
    takesRequests(input.view, service) &&
    board.tasks().some((task) => task.revisionId === service.stableRevisionId && isWanted(task));
  return isAtRisk ? { firstMs: Math.min(rules.monitorMs, trialMsMax), laterMs: 0 } : undefined;
}

function hasJustCrashed(board: ServiceBoard): boolean {
  const { input, service } = board;
  return board
    .tasks()
    .some(
      (task) =>
        task.revisionId === service.stableRevisionId &&
        task.status.state === 'failed' &&
        endedByItself(task) &&
        input.nowMs - ownTime(input, task, task.updatedAtMs) < crashMemoryMs,
    );
}

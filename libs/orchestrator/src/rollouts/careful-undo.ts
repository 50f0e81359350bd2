/** An undo of a version that works gives up its tasks only as the earlier version proves itself. */
import { isWanted, type Task } from '#libs/model';
import { updateRules, type UpdateRules } from '../policy.js';
import type { ServiceBoard } from '../service-board.js';
import { endedByItself } from '../task-predicates.js';
import { ownTime } from '../term.js';
import { isWriter } from '../task-data.js';
import { rolloutRules, undoesProven } from './record.js';
import { hasRunFor, proofMsOf } from './uptime.js';

/** For this long after a crash, a proven version counts as failing. */
const crashMemoryMs = 60_000;

/**
 * Returns how many more running tasks the rollout may replace now. `successors` are the tasks that it has created. The
 * first of them must outlive the monitor time, and the later ones the delay.
 */
export function roomAmongServing(
  board: ServiceBoard,
  rules: UpdateRules,
  successors: readonly Readonly<Task>[],
): number {
  if (!undoesProven(board.service) || hasJustCrashed(board)) return Infinity;
  const { RollbackConfig, UpdateConfig } = board.service.spec;
  const { delayMs } = updateRules(RollbackConfig ?? UpdateConfig);
  const wanted = successors.filter(isWanted);
  const proofMs = proofMsOf({ ...rules, delayMs });
  const waitMs = wanted.some((task) => hasRunFor(board, task, proofMs)) ? delayMs : proofMs;
  return rules.parallelism - wanted.filter((task) => !hasRunFor(board, task, waitMs)).length;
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

/**
 * Whether a failed undo returns to the version that it left. If it has had the service's data to itself, it may have
 * converted them, so that is left to its deployment or the user.
 */
export function givesUpUndo(board: ServiceBoard): boolean {
  const { input, service } = board;
  if (!undoesProven(service) || rolloutRules(service).failureAction === 'continue') return false;
  const tasks = board.tasks();
  return (
    tasks.some((task) => !board.isCurrent(task) && isWanted(task) && board.isRunning(task)) ||
    !tasks.some((task) => isWriter(input.view, task) || task.status.container?.hasAnonymousVolumes)
  );
}

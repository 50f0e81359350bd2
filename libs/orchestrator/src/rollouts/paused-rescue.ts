/**
 * Resumes a rollback to the stable version that has paused because a task failed, perhaps for a passing reason.
 * Otherwise the version that was taken back would serve for good.
 */
import { isWanted } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { appended, isPausedRescue, latestRollout } from './record.js';
import { hasOutlivedMonitor } from './uptime.js';

/** Finishes the rollback once the stable version lasts again, also in the slot where it failed. */
export function resumeRescue(board: ServiceBoard): void {
  const { service, input } = board;
  const { failedTask, from, to, order } = latestRollout(service);
  if (!isPausedRescue(service) || failedTask === undefined) return;
  const current = board.tasks().filter((task) => isWanted(task) && board.isCurrent(task));
  const failedSlot = board.sortedSlots().find(({ tasks }) => tasks.some(({ id }) => id === failedTask.id));
  if (current.length === 0 || failedSlot?.tasks.some((task) => current.includes(task)) === false) return;
  if (!current.every((task) => hasOutlivedMonitor(board, task))) return;
  const cause = 'the stable version runs again';
  board.patchService(
    appended(service, {
      kind: 'rollback',
      from,
      to,
      ...(order && { order }),
      author: 'enxame',
      cause,
      message: `rollback resumed, because ${cause}`,
      stage: 'replacing',
      startedAtMs: input.nowMs,
      replacingSinceMs: input.nowMs,
    }),
  );
}

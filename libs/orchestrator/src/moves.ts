/**
 * Tasks of a drained node, or of a node that no longer satisfies the constraints, move, and so do tasks that are cut off.
 * The successor runs before the old task is asked to stop, so that clients notice nothing. (Docker stops first.) Tasks with a
 * writable mount are the exception: see `single-writer.ts`.
 */
import { isWanted } from '#libs/model';
import type { ServiceBoard } from './service-board.js';
import { hasEnded, isLive } from './task-predicates.js';

export function planMoves(board: ServiceBoard): void {
  // A global service's task has nowhere to go.
  if (board.isGlobal) return;
  for (const slot of board.sortedSlots()) {
    const live = slot.tasks.filter(isLive);
    const leaving = live.filter((task) => board.mustLeave(task));
    const last = leaving.at(-1);
    if (last === undefined) continue;
    // A successor that ended is the restart planner's to replace, when its delay is over.
    const succeeded = slot.tasks.some((task) => isWanted(task) && hasEnded(task));
    if (!succeeded && !live.some((task) => board.mayStay(slot, task))) {
      board.create({ slot: last.slot, cause: 'drain', revisionId: board.targetRevision(slot) });
    }
    for (const task of leaving) {
      if (!board.isRunning(task)) board.desire(task, 'shutdown');
    }
  }
}

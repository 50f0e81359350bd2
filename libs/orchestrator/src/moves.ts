/**
 * Moves tasks off nodes that are drained or no longer satisfy the constraints, and moves tasks that are cut off. The
 * successor runs before the old task is stopped, so that clients notice nothing. (Docker stops first.) Tasks with a
 * writable mount are the exception: see `single-writer.ts`.
 */
import { isWanted, type Task } from '#libs/model';
import type { ServiceBoard, Slot } from './service-board.js';
import { hasEnded, isLive, isUnplaceable } from './task-predicates.js';
import { ownTime } from './term.js';
import { endForGood, mustNotRepeat } from './run-once.js';

/** Time to pull an image and pass a health check. */
export const rebalancePatienceMs = 5 * 60_000;

export function planMoves(board: ServiceBoard): void {
  // A global service's task cannot move to another node.
  if (board.isGlobal) return;
  for (const slot of board.sortedSlots()) {
    planRebalancing(board, slot);
    const live = slot.tasks.filter(isLive);
    const leaving = live.filter((task) => board.mustLeave(task));
    const last = leaving.at(-1);
    if (last === undefined) continue;
    if (live.length === 1 && mustNotRepeat(board, last) && !board.isCutOff(last)) {
      endForGood(board, last);
      continue;
    }
    // If a successor has ended, the restart planner replaces it after the restart delay.
    const succeeded = slot.tasks.some((task) => isWanted(task) && hasEnded(task));
    if (!succeeded && !live.some((task) => board.mayStay(slot, task))) {
      board.create({ slot: last.slot, cause: 'drain', revisionId: board.targetRevision(slot) });
    }
    for (const task of leaving) {
      if (!board.isRunning(task)) board.desire(task, 'shutdown');
    }
  }
}

/** Returns the old task and its successor if rebalancing is moving this slot. */
export function rebalancingIn({
  tasks,
}: Slot): { old: Readonly<Task>; successor: Readonly<Task> } | undefined {
  const successor = tasks.findLast((task) => task.replaces !== undefined && isLive(task));
  const old = successor && tasks.find((task) => task.id === successor.replaces && isLive(task));
  return old && { old, successor };
}

/**
 * Rebalancing is optional, so the old task stops only once the successor runs. A successor that cannot be placed or
 * takes too long is shut down.
 */
function planRebalancing(board: ServiceBoard, slot: Slot): void {
  const pair = rebalancingIn(slot);
  if (pair === undefined) return;
  const { old, successor } = pair;
  const untilMs = ownTime(board.input, successor, successor.createdAtMs) + rebalancePatienceMs;
  const isWelcome = board.mayStay(slot, successor) && !isUnplaceable(successor);
  if (isWelcome && board.isRunning(successor)) board.desire(old, 'shutdown');
  else if (!isWelcome || board.hasReached(untilMs)) board.desire(successor, 'shutdown');
}

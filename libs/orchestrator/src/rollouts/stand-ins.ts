/**
 * A successor may take minutes to run, or never do so. If the stable version's task ends meanwhile, it is restarted as it
 * would be without the update, and that task *stands in* until the handover.
 */
import { taskStateOrder, type Task } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { isLive, isLost } from '../task-predicates.js';

/** True for a task of the stable version that is on its way to running while another version is rolled out. */
export function isStandIn(board: ServiceBoard, task: Readonly<Task>): boolean {
  return (
    isOfStableVersion(board, task) &&
    isLive(task) &&
    !board.isRunning(task) &&
    !isLost(board.input.view, task) &&
    !board.mustLeave(task)
  );
}

/** False if `successor` follows another task: it would not wait for this one, and both might write the same data. */
export function standsInFor(board: ServiceBoard, task: Readonly<Task>, successor: Readonly<Task>): boolean {
  return (successor.startGate?.afterTask ?? task.id) === task.id && isStandIn(board, task);
}

/** True if the slot would stay empty for as long as `successor` takes, now that `old` is out. */
export function needsStandIn(board: ServiceBoard, old: Readonly<Task>, successor: Readonly<Task>): boolean {
  if (!isOfStableVersion(board, old) || !board.isCurrent(successor) || board.isRunning(successor))
    return false;
  if (!mustFollow(board, successor)) return true;
  if (successor.desiredState !== 'ready') return false;
  // A successor that is prepared, and waits for nothing else, would stop the stand-in at once.
  return successor.waitsFor !== undefined || taskStateOrder[successor.status.state] < taskStateOrder.ready;
}

/** True if the task may not run beside its predecessor. */
export function mustFollow(board: ServiceBoard, task: Readonly<Task>): boolean {
  return task.startGate?.afterTask !== undefined || board.isSingleWriter(task);
}

export const isOfStableVersion = (board: ServiceBoard, task: Readonly<Task>): boolean =>
  !board.isJob && task.revisionId === board.service.stableRevisionId && !board.isCurrent(task);

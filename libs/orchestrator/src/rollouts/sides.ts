/**
 * While a new version is tested, its tasks run beside the old ones in the same slots. Each version is planned on a board of its own, so
 * both restart and move by the usual rules and neither replaces the other.
 */
import { isWanted, type Task } from '#libs/model';
import { planGlobal } from '../global.js';
import { planHandovers } from '../handover.js';
import { planMoves } from '../moves.js';
import { planReplicas } from '../replicated.js';
import { planRestarts } from '../restart.js';
import type { ServiceBoard, Slot } from '../service-board.js';

/**
 * Gives the new version a task in `percent` of the slots. Returns a new task that is not running yet, or undefined if
 * all are running.
 */
export function planSides(board: ServiceBoard, percent: number): Readonly<Task> | undefined {
  const { service } = board;
  const isNew = (task: Readonly<Task>): boolean => task.revisionId === service.revisionId;
  // Plan the old tasks without the endpoint. It follows the new spec and may have networks that they cannot join, which
  // would make them move.
  const asBefore = { ...service, revisionId: service.previousRevisionId!, endpoint: undefined };
  const oldSide = board.part(asBefore, (task) => !isNew(task));
  const newSide = board.part(service, isNew);
  (board.isGlobal ? planGlobal : planReplicas)(oldSide);
  keepRunning(oldSide);
  // An old task that has ended permanently must not remove the new task in its slot, or nothing would be left to
  // evaluate.
  const isVacated = (slot: Slot): boolean =>
    oldSide.isFinished(slot) && (!board.isGlobal || board.acceptsGlobalTask(slot.key));
  planNewSlots(
    newSide,
    oldSide.sortedSlots().filter((slot) => isFilled(slot) || isVacated(slot)),
    percent,
  );
  keepRunning(newSide);
  board.merge([oldSide, newSide]);
  return newSide
    .sortedSlots()
    .map(({ tasks }) => tasks.filter(isWanted))
    .find((wanted) => wanted.length > 0 && !wanted.some((task) => board.isRunning(task)))
    ?.at(-1);
}

function keepRunning(side: ServiceBoard): void {
  for (const plan of [planRestarts, planMoves, planHandovers]) plan(side);
}

function isFilled({ tasks }: Slot): boolean {
  return tasks.some(isWanted);
}

function planNewSlots(side: ServiceBoard, oldSlots: readonly Slot[], percent: number): void {
  const free = new Map(oldSlots.map((slot) => [slot.key, slot]));
  let missing = Math.ceil((oldSlots.length * percent) / 100);
  for (const slot of side.sortedSlots().filter(isFilled)) {
    if (free.delete(slot.key)) missing--;
    else for (const task of slot.tasks) side.desire(task, side.isGlobal ? 'shutdown' : 'remove');
  }
  const usable = [...free.values()].filter(({ key }) => !side.isGlobal || side.canReplaceGlobalTask(key));
  for (const { tasks } of usable.slice(0, Math.max(0, missing))) {
    const { slot, nodeId } = tasks.at(-1)!;
    side.create({
      slot,
      ...(side.isGlobal && { nodeId }),
      cause: 'update',
      revisionId: side.service.revisionId,
    });
  }
}

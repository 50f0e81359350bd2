/**
 * Replaces tasks that have ended, and tasks whose node is down or removed, in their slots. A task is never started
 * twice: its successor is created at once and prepared during the restart delay. A task on a lost node did not exit, so
 * neither the condition nor the delay of the restart policy applies to it. The delay exists to slow down a crashing
 * program, and does not help when a machine has died. `run-once.ts` has the exception.
 */
import { isWanted, type Task } from '#libs/model';
import { mayFinish } from './deployed-job.js';
import { restartVerdict } from './restart-verdict.js';
import { isOfRollout } from './rollouts/record.js';
import { needsStandIn } from './rollouts/stand-ins.js';
import { isRolloutActive } from './rollouts/status.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { nodeAvailability } from './node-availability.js';
import {
  endedByItself,
  hasEnded,
  hasLostLease,
  isDone,
  isLive,
  isLost,
  mayRunUnseen,
} from './task-predicates.js';
import { hasWaited, ownTime } from './term.js';
import { endForGood, mustNotRepeat } from './run-once.js';

export function planRestarts(board: ServiceBoard): void {
  for (const slot of board.sortedSlots()) planSlot(board, slot);
}

function planSlot(board: ServiceBoard, slot: Slot): void {
  const { view } = board.input;
  const out = slot.tasks.filter(
    (task) =>
      isWanted(task) &&
      !isDone(task) &&
      (hasEnded(task) || (isLost(view, task) && !mayRunOn(board, slot, task))),
  );
  const last = out.at(-1);
  if (last === undefined) return;
  const survivors = slot.tasks.filter((task) => isLive(task) && !isLost(view, task));
  const isCutShort = !endedByItself(last) && !isRolloutActive(board.service);
  if (isCutShort && out.length === 1 && survivors.length === 0 && mustNotRepeat(board, last))
    return endForGood(board, last);
  if (waitsForPreparation(board, slot, last)) {
    for (const task of out) if (task !== last) retire(board, task);
    return;
  }
  // Add the successor to the plan before its predecessor's shutdown. A plan may be split into several transactions, and
  // in this order no work is repeated if only the first is applied.
  const successor = survivors.findLast((task) => board.mayStay(slot, task));
  if (mayRunHere(board, last)) {
    if (successor === undefined) replace(board, slot, last, survivors);
    else if (survivors.length === 1 && needsStandIn(board, last, successor))
      standIn(board, slot, last, successor);
  }
  for (const task of out) retire(board, task);
}

/** A node that is down may only be cut off, so a task that must not run twice is awaited until its node is removed. */
function mayRunOn(board: ServiceBoard, slot: Slot, task: Readonly<Task>): boolean {
  const isAwaited =
    mustNotRepeat(board, task) && board.isCurrent(task) && slot.tasks.filter(isLive).length === 1;
  return mayFinish(board, task) || (isAwaited && mayRunUnseen(board.input.view, task));
}

function standIn(board: ServiceBoard, slot: Slot, old: Readonly<Task>, successor: Readonly<Task>): void {
  const { startGate } = successor;
  const task = replace(board, slot, old, [], old.revisionId);
  if (task !== undefined && startGate?.afterTask !== undefined)
    board.patchTask(successor, { startGate: { ...startGate, afterTask: task.id } });
}

function retire(board: ServiceBoard, task: Readonly<Task>): void {
  const gone = task.nodeId !== undefined && nodeAvailability(board.input.view, task.nodeId) === 'gone';
  board.desire(task, gone && !hasEnded(task) ? 'remove' : 'shutdown');
}

// A global service's slot is tied to its node, so the task is replaced only if that node can still run it.
function mayRunHere(board: ServiceBoard, task: Readonly<Task>): boolean {
  if (!board.isGlobal) return true;
  const node = task.nodeId === undefined ? undefined : board.input.view.nodes.get(task.nodeId);
  return (
    node !== undefined && nodeAvailability(board.input.view, node.id) === 'usable' && board.allowsNode(node)
  );
}

/**
 * If a task could not even be prepared, preparing its successor now would probably fail too. So the successor is
 * created only after the restart delay, which keeps it from flooding the registry. Until then, the ended task keeps its
 * slot.
 */
function waitsForPreparation(board: ServiceBoard, slot: Slot, last: Readonly<Task>): boolean {
  if (!neverStarted(last)) return false;
  const { updatedAtMs, waited } = last;
  const endedAtMs = ownTime(board.input, last, waited?.atMs ?? updatedAtMs) - (waited?.ms ?? 0);
  const verdict = restartVerdict(board, slot, last, endedAtMs);
  if (verdict.kind === 'leave') return false;
  return !hasWaited(board, last, {
    ms: verdict.delayMs,
    sinceMs: updatedAtMs,
    saved: waited,
    save: (saved) => board.patchTask(last, { waited: saved }),
  });
}

function neverStarted(task: Readonly<Task>): boolean {
  return task.status.state === 'rejected' || (hasEnded(task) && task.desiredState === 'ready');
}

function replace(
  board: ServiceBoard,
  slot: Slot,
  last: Readonly<Task>,
  survivors: readonly Readonly<Task>[],
  revisionId = board.targetRevision(slot),
): Readonly<Task> | undefined {
  const { nowMs } = board.input;
  // A job that lost its lease follows its restart policy, because it may have done half of its work.
  const lost = !hasEnded(last) || (hasLostLease(last) && !board.isJob);
  const isInterruptedRollout = isRolloutActive(board.service) && !endedByItself(last);
  let delayMs = 0;
  if (!lost) {
    const verdict = restartVerdict(board, slot, last, nowMs);
    // Replace a rollout's task that its machine interrupted, whatever the policy says, so that the update does not end
    // with an untested version.
    const isUnproven = isInterruptedRollout && isOfRollout(board, last);
    if (verdict.kind === 'leave' && !isUnproven) return undefined;
    if (verdict.kind === 'restart' && !neverStarted(last)) delayMs = verdict.delayMs;
  }
  // In a rollout or a move, the new successor waits for the same old task as the one that it replaces.
  const awaited = survivors.find((task) => task.id === last.startGate?.afterTask);
  const gate = {
    ...(delayMs !== 0 && { notBeforeMs: nowMs + delayMs }),
    ...(awaited && { afterTask: awaited.id }),
  };
  return board.create({
    slot: last.slot,
    nodeId: board.isGlobal ? last.nodeId : undefined,
    // Use the cause `drain` if the task went down with its machine. A rollout must judge that successor, and it ignores
    // tasks with the cause `restart`.
    cause: lost || isInterruptedRollout ? 'drain' : 'restart',
    revisionId,
    startGate: awaited || delayMs !== 0 ? gate : undefined,
  });
}

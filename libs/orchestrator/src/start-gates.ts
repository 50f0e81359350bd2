/** Releases tasks that wait with the desired state `ready`: their dependencies are met, their delay is over, and the tasks they follow have stopped. */
import { isWanted, taskNameOf, type Task } from '#libs/model';
import { DependencyGate } from './dependencies/dependency-gate.js';
import { stopGraceMs } from './policy.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { findPredecessor, type Departure } from './single-writer.js';
import { hasEnded, isAssigned, isLive, isLost } from './task-predicates.js';
import { hasWaited, ownTime } from './term.js';
import { holdOn } from './volumes/stack-snapshots.js';

/**
 * How much longer than its stop grace period a task may take to stop. After that its successor starts regardless, unless both write
 * data: then it keeps waiting and reports why.
 */
export const stopPatienceMs = 60_000;

export function planStartGates(board: ServiceBoard, departures: () => readonly Departure[]): void {
  const dependencies = new DependencyGate(board);
  for (const slot of board.sortedSlots()) {
    for (const task of slot.tasks) {
      if (!isLive(task) || task.desiredState !== 'ready') continue;
      // The restart delay runs, and saves its progress, while a dependency holds the task.
      const isOpen = gateIsOpen(board, slot, task);
      if (dependencies.holds(slot, task) || !isOpen) continue;
      if (board.input.view.revisions.get(task.revisionId) === undefined) continue;
      // Check the hold before the predecessors, because the job that it is for may still be stopping when the hold
      // ends.
      if (holdOn(board.input.view, task) !== undefined) continue;
      const writer = findPredecessor(board, slot, task, departures);
      if (writer !== undefined) waitFor(board, task, writer);
      else if (task.waitsFor === undefined) board.desire(task, board.goal);
      else board.patchTask(task, { desiredState: board.goal, waitsFor: undefined });
    }
  }
}

export function isPastRestartDelay(board: ServiceBoard, task: Readonly<Task>): boolean {
  const { startGate, createdAtMs } = task;
  if (startGate?.notBeforeMs === undefined) return true;
  // Skip the delay if a rollout keeps this task, as when it only names the image's digest, or it would wait that long.
  if (
    task.revisionId !== board.service.revisionId &&
    board.isCurrent(task) &&
    board.service.rollouts?.at(-1)?.state === 'running'
  )
    return true;
  return hasWaited(board, task, {
    // The same leader wrote both times, so their difference is the delay even if the leaders' clocks differ.
    ms: startGate.notBeforeMs - createdAtMs,
    sinceMs: createdAtMs,
    saved: startGate.waited,
    save: (waited) => board.patchTask(task, { startGate: { ...startGate, waited } }),
  });
}

function gateIsOpen(board: ServiceBoard, slot: Slot, task: Readonly<Task>): boolean {
  if (!isPastRestartDelay(board, task)) return false;
  const { afterTask } = task.startGate ?? {};
  const awaited = afterTask === undefined ? undefined : board.task(afterTask, slot);
  return awaited === undefined || hasStopped(board, awaited);
}

function hasStopped(board: ServiceBoard, awaited: Readonly<Task>): boolean {
  if (hasEnded(awaited) || isLost(board.input.view, awaited)) return true;
  if (isWanted(awaited)) return false;
  return !isAssigned(awaited) || isOverdue(board, awaited);
}

function isOverdue(board: ServiceBoard, stopping: Readonly<Task>): boolean {
  const graceMs = stopGraceMs(board.templateOf(stopping.revisionId));
  return board.hasReached(ownTime(board.input, stopping, stopping.updatedAtMs) + graceMs + stopPatienceMs);
}

function waitFor(board: ServiceBoard, task: Readonly<Task>, writer: Readonly<Task>): void {
  const { view } = board.input;
  if (writer.serviceId !== task.serviceId) board.waitsForOtherService = true;
  const isRivalJob = isWanted(writer) && writer.serviceId !== task.serviceId;
  if (!isRivalJob && (isWanted(writer) || isLost(view, writer) || !isOverdue(board, writer))) return;
  const name = taskNameOf(view.revisions.get(writer.revisionId)?.serviceName ?? writer.serviceId, writer);
  const node = view.nodes.get(writer.nodeId ?? '')?.description.hostname;
  const waitsFor = isRivalJob
    ? `waiting for task ${name}, which writes to the same exclusive volume`
    : `waiting for task ${name} to exit: that task writes to the same data as this task and has not stopped. Check node ${node}`;
  if (task.waitsFor !== waitsFor) board.patchTask(task, { waitsFor });
}

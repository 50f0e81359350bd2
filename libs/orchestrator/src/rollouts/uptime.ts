/**
 * Determines how long a task has run. Its node measures the uptime and reports it at the times that the leader
 * requests, so neither a late report nor a silent node can make a task look as if it survived.
 */
import type { Task } from '#libs/model';
import type { UpdateRules } from '../policy.js';
import type { ServiceBoard } from '../service-board.js';
import { hasEnded } from '../task-predicates.js';
import { ownTime } from '../term.js';
import { rolloutRules } from './record.js';

/** How long a new task must run to prove its version. */
export function proofMsOf({ monitorMs, delayMs }: UpdateRules): number {
  return Math.max(monitorMs, delayMs);
}

/** True once the task has run for `ms`. Until then, arranges for the service to be planned again at that moment. */
export function hasRunFor(board: ServiceBoard, { id, slot, nodeId }: Readonly<Task>, ms: number): boolean {
  // An earlier call may have changed the task.
  const task = board.task(id, board.slotFor({ slot, nodeId }))!;
  if (hasEnded(task)) return (lifetimeMsOf(task) ?? -1) >= ms;
  if (task.status.state !== 'running') return false;
  if ((task.status.upMs ?? 0) >= ms) return true;
  if (board.template.ContainerSpec === undefined) return hasRunByLeadersClock(board, task, ms);
  const { reportAfterMs = [] } = task;
  if (!reportAfterMs.includes(ms)) board.patchTask(task, { reportAfterMs: [...reportAfterMs, ms] });
  return false;
}

export function hasOutlivedMonitor(board: ServiceBoard, task: Readonly<Task>): boolean {
  return board.isRunning(task) && hasRunFor(board, task, rolloutRules(board.service).monitorMs);
}

/** True for a task that follows a crash and may be about to crash too, so that no other task should make way for it. */
export function isJustRestarted(board: ServiceBoard, task: Readonly<Task>): boolean {
  return task.cause === 'restart' && !hasOutlivedMonitor(board, task);
}

/** Returns how long an ended task ran, or undefined if it never ran. */
export function lifetimeMsOf({ status, runningAtMs, updatedAtMs }: Readonly<Task>): number | undefined {
  return status.upMs ?? (runningAtMs === undefined ? undefined : updatedAtMs - runningAtMs);
}

/**
 * Returns roughly when the task began to run, or failed to, by the leader's clock. This is good enough for pacing and
 * deadlines, but not as proof of uptime.
 */
export function startedAtMsOf({ input }: ServiceBoard, task: Readonly<Task>): number {
  const { status, runningAtMs, updatedAtMs } = task;
  if (runningAtMs !== undefined) return ownTime(input, task, runningAtMs);
  return ownTime(input, task, updatedAtMs) - (status.upMs ?? 0);
}

/** For plugins, whose nodes report no uptime. A new leader counts again from its own start. */
function hasRunByLeadersClock(board: ServiceBoard, task: Readonly<Task>, ms: number): boolean {
  const { nowMs } = board.input;
  if (task.runningAtMs === undefined) board.patchTask(task, { runningAtMs: nowMs });
  return board.hasReached((task.runningAtMs === undefined ? nowMs : startedAtMsOf(board, task)) + ms);
}

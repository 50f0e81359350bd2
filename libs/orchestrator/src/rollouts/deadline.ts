/** `enxame.rollout.deadline`: a rollout that waits too long for a task fails. */
import { formatDuration, taskNameOf, type Task } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { rolloutSettings } from './settings.js';

/**
 * Returns the failure reason if the deadline has passed since the last progress, by this leader's clock. `awaited` is a new task that is not
 * running yet.
 */
export function missedDeadline(
  board: ServiceBoard,
  progressAtMs: number,
  awaited: Readonly<Task> | undefined,
): string | undefined {
  const { spec } = board.service;
  const { deadlineMs } = rolloutSettings(spec);
  if (deadlineMs === undefined) return undefined;
  const { nowMs, term } = board.input;
  // Nothing could progress while the cluster was off or had no leader.
  const endMs = Math.max(progressAtMs, term?.sinceMs ?? 0) + deadlineMs;
  if (endMs > nowMs) {
    board.wakeAt(endMs);
    return undefined;
  }
  const reason = `no progress for ${formatDuration(deadlineMs)}`;
  if (awaited === undefined) return reason;
  const { state, error = awaited.waitsFor } = awaited.status;
  return `${reason}: task ${taskNameOf(spec.Name, awaited)} is ${state}${error ? `: ${error}` : ''}`;
}

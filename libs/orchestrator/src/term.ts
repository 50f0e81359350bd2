/**
 * Keeps a leader from comparing its clock with an earlier leader's. A time that an earlier leader stored is read as the
 * start of the current term, so waits begin again. Long waits save their progress, so that they end even if the leader
 * changes often.
 */
import type { ClusterView, Waited } from '#libs/model';
import type { PlanningInput, Term } from './planning.js';
import type { ServiceBoard } from './service-board.js';

/** A wait saves its progress at most this often, and a new leader repeats only the part that was not saved. */
const saves = { countMax: 20, intervalMsMin: 30_000 };

export function beginTerm(view: ClusterView, sinceMs: number): Term {
  const timesAhead = new Map<string, number[]>();
  const note = (id: string, ...times: (number | undefined)[]): void => {
    const ahead = times.filter((ms): ms is number => ms !== undefined && ms > sinceMs);
    if (ahead.length > 0) timesAhead.set(id, ahead);
  };
  for (const { id, createdAtMs, updatedAtMs, runningAtMs, startGate, waited } of view.tasks.all())
    note(id, createdAtMs, updatedAtMs, runningAtMs, startGate?.waited?.atMs, waited?.atMs);
  for (const { id, rollout, rollouts } of view.services.all()) {
    const { timedSinceMs, blockedSinceMs } = rollouts?.at(-1) ?? {};
    note(id, rollout?.sinceMs, rollout?.windowMs, rollout?.waited?.atMs, timedSinceMs, blockedSinceMs);
  }
  return { sinceMs, timesAhead };
}

/** Returns a stored time of a task or service by this leader's clock. `beginTerm` must list the time's field. */
export function ownTime({ term }: Pick<PlanningInput, 'term'>, { id }: { id: string }, ms: number): number {
  if (term === undefined) return ms;
  return ms < term.sinceMs || term.timesAhead.get(id)?.includes(ms) ? term.sinceMs : ms;
}

interface Wait {
  ms: number;
  /** The stored time at which the wait began. */
  sinceMs: number;
  saved: Waited | undefined;
  save(waited: Waited): void;
}

/** True once the wait is over. Until then, arranges for the service to be planned again in time. */
export function hasWaited(board: ServiceBoard, owner: { id: string }, wait: Wait): boolean {
  const { nowMs } = board.input;
  const { ms: savedMs, atMs } = wait.saved ?? { ms: 0, atMs: wait.sinceMs };
  const savedAtMs = ownTime(board.input, owner, atMs);
  const endMs = savedAtMs + wait.ms - savedMs;
  if (endMs <= nowMs) return true;
  const intervalMs = Math.max(saves.intervalMsMin, Math.ceil(wait.ms / saves.countMax));
  const isDue = savedAtMs + intervalMs <= nowMs;
  if (isDue) wait.save({ ms: savedMs + nowMs - savedAtMs, atMs: nowMs });
  board.wakeAt(Math.min(endMs, (isDue ? nowMs : savedAtMs) + intervalMs));
  return false;
}

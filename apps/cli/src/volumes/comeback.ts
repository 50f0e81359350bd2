/** Decides whether the services have come back after the restore or promotion of a volume, and says what was seen. Pure. */
import type { Operations } from '#libs/api-client';
import { formatSpan } from '#libs/model';

export type Sighting = Pick<
  Operations['getVolumeOperation']['response'],
  'waitingTasks' | 'failedTasks' | 'runningTasks' | 'hasTasks' | 'needsUser' | 'monitorMs'
>;

export type Verdict = { isBack: true; seen: string } | { isBack: false; task: string };

const startWaitMs = 120_000;
/** A rolling update's default, for as long as the manager knows no task and so sends no monitor time. */
const defaultMonitorMs = 5_000;
const failuresMax = 2;

/**
 * As in a rollout, the same tasks must run for the monitor time, and after a crash for twice as long as before. A task
 * counts as running only once its health check has passed.
 */
export class Comeback {
  readonly #untilMs: number;
  /** The tasks as last seen, and since when all of them have been running. */
  #watched: { key: string; sinceMs: number } | undefined;
  #lastLifeMs = 0;

  constructor(nowMs: number, waitMs = startWaitMs) {
    this.#untilMs = nowMs + waitMs;
  }

  /** Returns undefined while the outcome is open. */
  judge(sighting: Sighting, nowMs: number): Verdict | undefined {
    const { waitingTasks, failedTasks = [], runningTasks = [], hasTasks, needsUser } = sighting;
    const { monitorMs = defaultMonitorMs } = sighting;
    if (waitingTasks.length === 0 && !hasTasks)
      return { isBack: true, seen: 'No task runs on the data now, so no service has tried it.' };
    const key = JSON.stringify([runningTasks, failedTasks.length]);
    if (this.#watched !== undefined && (waitingTasks.length > 0 || key !== this.#watched.key)) {
      this.#lastLifeMs = nowMs - this.#watched.sinceMs;
      this.#watched = undefined;
    }
    if (this.#watched === undefined) {
      const isLate = nowMs > this.#untilMs + monitorMs;
      if (isLate || (waitingTasks.length > 0 && (needsUser || failedTasks.length > failuresMax))) {
        const task = (needsUser ? waitingTasks[0] : undefined) ?? failedTasks.at(-1) ?? waitingTasks[0];
        return { isBack: false, task: task ?? 'it keeps being replaced' };
      }
      if (waitingTasks.length > 0) return undefined;
      this.#watched = { key, sinceMs: nowMs };
    }
    const ranMs = nowMs - this.#watched.sinceMs;
    if (ranMs < Math.max(monitorMs, 2 * this.#lastLifeMs)) return undefined;
    const before = failedTasks.length > 0 ? ` Before that, a task failed: ${failedTasks.at(-1)}` : '';
    return {
      isBack: true,
      seen: `The tasks have run on the data for ${formatSpan(ranMs)} (the monitor time is ${formatSpan(monitorMs)}), and are not watched any longer.${before}`,
    };
  }
}

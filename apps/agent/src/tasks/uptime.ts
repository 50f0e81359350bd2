/** Counts a task's uptime on the monotonic clock, so that setting the time neither proves a task early nor stalls its rollout. */
import type { TaskDependencies } from './dependencies.js';

/** Far below the longest delay that `setTimeout` accepts. */
const waitMsMax = 3_600_000;

export class Uptime {
  readonly #steadyNowMs: () => number;
  readonly #beganAtMs: number;
  #timer: NodeJS.Timeout | undefined;

  /** `sinceMs` is by the wall clock, because an earlier run of the agent may have recorded it. */
  constructor({ nowMs, steadyNowMs }: Pick<TaskDependencies, 'nowMs' | 'steadyNowMs'>, sinceMs: number) {
    this.#steadyNowMs = steadyNowMs;
    this.#beganAtMs = steadyNowMs() - Math.max(0, nowMs() - sinceMs);
  }

  get ms(): number {
    return Math.floor(this.#steadyNowMs() - this.#beganAtMs);
  }

  /** Calls `wake` no later than at the first of these uptimes. Replaces any earlier request. */
  wakeAt(uptimesMs: readonly number[], wake: () => void): void {
    this.stop();
    if (uptimesMs.length === 0) return;
    const waitMs = Math.min(Math.min(...uptimesMs) - this.ms, waitMsMax);
    this.#timer = setTimeout(wake, Math.max(1, Math.ceil(waitMs))).unref();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }
}

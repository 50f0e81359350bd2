/** Coalesces requests into single runs, with pauses between them. */

/** The longest pause between runs, during which requests accumulate. */
const restMsMax = 100;

interface Waiter {
  resolve(): void;
  reject(error: unknown): void;
}

/**
 * Starting a hundred tasks produces a hundred programs. Each run is followed by a pause as long as the run, up to
 * `restMsMax`, which leaves time for the tasks. An isolated or urgent request does not wait.
 */
export class PacedWork {
  readonly #run: () => Promise<void>;
  #pending: Waiter[] = [];
  #working: Promise<void> | undefined;
  /** How long the last run took, and when it was done. */
  #last = { tookMs: 0, endedAtMs: 0 };
  #isUrgent = false;
  #endRest: (() => void) | undefined;

  constructor(run: () => Promise<void>) {
    this.#run = run;
  }

  get isWorking(): boolean {
    return this.#working !== undefined;
  }

  /** Settles with the result of a run that starts after this call. */
  ask(): Promise<void> {
    const done = new Promise<void>((resolve, reject) => this.#pending.push({ resolve, reject }));
    this.#working ??= this.#work();
    return done;
  }

  /** Skips the pause before the next run. */
  expedite(): void {
    this.#isUrgent = true;
    this.#endRest?.();
  }

  async idle(): Promise<void> {
    await this.#working;
  }

  async #work(): Promise<void> {
    while (this.#pending.length > 0) {
      await this.#rest();
      const waiters = this.#pending;
      this.#pending = [];
      this.#isUrgent = false;
      const startedAtMs = performance.now();
      try {
        await this.#run();
        for (const waiter of waiters) waiter.resolve();
      } catch (error) {
        for (const waiter of waiters) waiter.reject(error);
      }
      const endedAtMs = performance.now();
      this.#last = { tookMs: endedAtMs - startedAtMs, endedAtMs };
    }
    // Cleared in the same tick as the check of `#pending`, so that a later request starts a new run.
    this.#working = undefined;
  }

  async #rest(): Promise<void> {
    const { tookMs, endedAtMs } = this.#last;
    const restMs = Math.min(tookMs, restMsMax) - (performance.now() - endedAtMs);
    if (this.#isUrgent || restMs <= 0) return;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, restMs);
      this.#endRest = () => {
        clearTimeout(timer);
        resolve();
      };
    });
    this.#endRest = undefined;
  }
}

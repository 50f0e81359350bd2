/**
 * A loop that makes the actual state match the desired state. Runs never overlap. All changes during a run lead to one
 * more run, and a failed run is retried after a delay.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { Backoff } from './backoff.js';

export interface ReconcilerOptions {
  name: string;
  /** May return the minimum delay before the next run, in milliseconds. Otherwise the next run can start at once. */
  run(): Promise<number | void>;
  /** The delay after a failure. It doubles up to the maximum until a run succeeds. */
  retryMs: { first: number; max: number };
  failed(error: unknown): void;
  nowMs(): number;
}

/** State of a reconciler as `enxame debug loops` shows it. */
export interface ReconcilerReport {
  name: string;
  state: 'off' | 'idle' | 'running' | 'resting';
  runs: number;
  failures: number;
  last?: LastRun & { agoMs: number };
}

interface LastRun {
  cause: string;
  tookMs: number;
  error?: string;
}

export class Reconciler {
  readonly #options: ReconcilerOptions;
  readonly #backoff: Backoff;
  readonly #counts = { runs: 0, failures: 0 };
  #isOn = false;
  /** Why the next run is due. If there are several reasons, the first is kept. */
  #cause: string | undefined;
  #working: Promise<void> | undefined;
  #endRest: (() => void) | undefined;
  #last: { startedAtMs: number; run: LastRun } | undefined;

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    const { first: firstMs, max: maxMs } = options.retryMs;
    // No jitter is needed: a process has only one reconciler of each kind, so retries cannot synchronize.
    this.#backoff = new Backoff({ firstMs, maxMs, fraction: () => 1 });
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  start(): void {
    this.#isOn = true;
    this.kick('start');
  }

  /** Resolves once the current run, if any, has finished. */
  async stop(): Promise<void> {
    this.#isOn = false;
    this.#cause = undefined;
    this.#endRest?.();
    await this.#working;
  }

  /**
   * Requests a run because something may have changed. Calls in the same turn of the event loop lead to a single run.
   */
  kick(cause: string): void {
    if (!this.#isOn) return;
    this.#cause ??= cause;
    this.#working ??= this.#work();
  }

  report(): ReconcilerReport {
    const working = this.#endRest === undefined ? 'running' : 'resting';
    return {
      name: this.#options.name,
      state: !this.#isOn ? 'off' : this.#working === undefined ? 'idle' : working,
      ...this.#counts,
      ...(this.#last && {
        last: { ...this.#last.run, agoMs: this.#options.nowMs() - this.#last.startedAtMs },
      }),
    };
  }

  async #work(): Promise<void> {
    while (this.#cause !== undefined) {
      await turn();
      const cause = this.#cause;
      if (cause === undefined) break;
      this.#cause = undefined;
      const restMs = await this.#runOnce(cause);
      if (this.#isOn && restMs >= 1) await this.#rest(restMs);
    }
    // This must happen in the same turn as the check of `#cause`, so that a later kick starts a new loop.
    this.#working = undefined;
  }

  async #runOnce(cause: string): Promise<number> {
    const { run, failed, nowMs } = this.#options;
    const startedAtMs = nowMs();
    this.#counts.runs++;
    try {
      const restMs = (await run()) ?? 0;
      this.#last = { startedAtMs, run: { cause, tookMs: nowMs() - startedAtMs } };
      this.#backoff.reset();
      return restMs;
    } catch (error) {
      this.#counts.failures++;
      const words = error instanceof Error ? error.message : String(error);
      this.#last = { startedAtMs, run: { cause, tookMs: nowMs() - startedAtMs, error: words } };
      failed(error);
      this.kick('the last run failed');
      return this.#backoff.next();
    }
  }

  async #rest(ms: number): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.#endRest = () => {
        clearTimeout(timer);
        resolve();
      };
    });
    this.#endRest = undefined;
  }
}

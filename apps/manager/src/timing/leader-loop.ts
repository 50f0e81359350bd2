/**
 * Background work that only the leader does. A provider that extends this class is started when its manager becomes the leader,
 * stopped afterwards, and listed by `enxame debug loops`. Runs never overlap, and a run that throws is repeated.
 */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import type { AppliedChange, ClusterStore } from '#libs/model';
import { withoutAuthor } from './authorship.js';
import type { Clock } from './clock.js';

export interface LeaderLoopOptions {
  store: Pick<ClusterStore, 'watch'>;
  clock: Clock;
  log: Log;
  /** Shown by `enxame debug loops`. */
  name: string;
  /** Logged when a run throws. */
  failure: string;
  /** The pause after a failed run, which doubles until a run succeeds. The default is 1 to 30 seconds. */
  retryMs?: { first: number; max: number };
  /** Also run at this interval. */
  everyMs?: number;
  /** Also run after each change of the store for which this returns true. */
  runsAfter?(change: AppliedChange): boolean;
  /** Set if a run may wait for something that outlasts the term. `stop` then does not wait for the run. */
  mayOutlastTerm?: boolean;
}

/** The longest delay that setTimeout accepts. */
const delayMsMax = 2 ** 31 - 1;
const idlePeriodMs = 10_000;

export abstract class LeaderLoop {
  readonly reconciler: Reconciler;
  readonly #options: LeaderLoopOptions;
  #cleanUps: (() => void)[] = [];
  #interval: { periodMs: number; timer: NodeJS.Timeout } | undefined;
  #wakeTimer: NodeJS.Timeout | undefined;

  constructor(options: LeaderLoopOptions) {
    const { name, failure, retryMs = { first: 1_000, max: 30_000 }, clock, log } = options;
    this.#options = options;
    this.reconciler = new Reconciler({
      name,
      run: () => withoutAuthor(() => this.run().finally(() => this.#repeat())),
      retryMs,
      failed: (error) => log('warn', failure, { error }),
      nowMs: () => clock.nowMs(),
    });
  }

  /** Does the work that is due. May return the shortest pause before the next run, in milliseconds. */
  protected abstract run(): Promise<number | void>;

  /**
   * Called at the start of each term, to reset state and subscribe to other sources. Returns the cleanup functions to
   * call when the term ends.
   */
  protected begin(): (() => void)[] {
    return [];
  }

  /**
   * If true after a run, the timer interval becomes at least ten seconds. `runsAfter` must then return true for every
   * change that ends the idle state.
   */
  protected isIdle(): boolean {
    return false;
  }

  #repeat(): void {
    const { everyMs } = this.#options;
    if (everyMs === undefined || !this.reconciler.isOn) return;
    const periodMs = this.isIdle() ? Math.max(everyMs, idlePeriodMs) : everyMs;
    if (this.#interval?.periodMs === periodMs) return;
    clearInterval(this.#interval?.timer);
    const timer = setInterval(() => this.reconciler.kick('a timer expired'), periodMs).unref();
    this.#interval = { periodMs, timer };
  }

  /** Schedules a run at `atMs`, replacing the previously scheduled one. */
  protected wakeAt(atMs: number | undefined): void {
    clearTimeout(this.#wakeTimer);
    if (atMs === undefined || !this.reconciler.isOn) return;
    const delayMs = Math.min(Math.ceil(atMs - this.#options.clock.nowMs()), delayMsMax);
    this.#wakeTimer = setTimeout(() => this.reconciler.kick('a timer expired'), Math.max(0, delayMs));
  }

  start(): void {
    const { store, runsAfter } = this.#options;
    this.reconciler.start();
    this.#cleanUps = this.begin();
    this.#repeat();
    if (runsAfter === undefined) return;
    const unwatch = store.watch(({ changes }) => {
      const change = changes.find(runsAfter);
      if (change !== undefined) this.reconciler.kick(`${change.table} changed`);
    });
    this.#cleanUps.push(unwatch);
  }

  async stop(): Promise<void> {
    const stopped = this.reconciler.stop();
    clearTimeout(this.#wakeTimer);
    clearInterval(this.#interval?.timer);
    this.#interval = undefined;
    for (const cleanUp of this.#cleanUps.splice(0)) cleanUp();
    if (!this.#options.mayOutlastTerm) await stopped;
  }
}

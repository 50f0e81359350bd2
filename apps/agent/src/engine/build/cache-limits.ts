/** Keeps the build cache within the node's limits. Like BuildKit, it prunes shortly after builds, at a limited rate. */
import type { BuildCacheLimit } from '#libs/model';
import { choiceOfLimit } from './prune-choice.js';
import { pruneBuildCache, type PruneDependencies } from './prune.js';

export interface CacheLimitsOptions extends PruneDependencies {
  limits: readonly BuildCacheLimit[];
  nowMs(): number;
  log(error: unknown, what: string): void;
  /** Replaced by tests. */
  pauseMs?: number;
}

const pauseMsDefault = 60_000;

export class CacheLimits {
  readonly #options: CacheLimitsOptions;
  #timer: NodeJS.Timeout | undefined;
  #running = 0;

  constructor(options: CacheLimitsOptions) {
    this.#options = options;
  }

  /** Schedules a prune, because the node may have stopped before the last one, or the limits may be new. */
  start(): void {
    this.#keepSoon();
  }

  /** Called when a build starts. */
  building(): void {
    this.#running++;
  }

  /** Called when a build ends. */
  built(): void {
    this.#running--;
    this.#keepSoon();
  }

  #keepSoon(): void {
    const { limits, pauseMs = pauseMsDefault, log } = this.#options;
    if (limits.length === 0 || this.#timer !== undefined) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.keep().catch((error: unknown) =>
        log(error, 'cannot prune the build cache to keep it within the configured limits'),
      );
    }, pauseMs).unref();
  }

  /** Enforces the limits now. A running build may need any step, so pruning waits until the last build has ended. */
  async keep(): Promise<void> {
    for (const limit of this.#options.limits) {
      const choice = choiceOfLimit(limit, this.#options.nowMs());
      if (this.#running > 0) return;
      for await (const _ of pruneBuildCache(this.#options, choice)) if (this.#running > 0) return;
    }
  }

  stop(): void {
    clearTimeout(this.#timer);
  }
}

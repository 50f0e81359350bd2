/** Keeps the build cache within the node's limits: shortly after builds, and once in a while at most, as BuildKit does. */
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

  constructor(options: CacheLimitsOptions) {
    this.#options = options;
  }

  /** A build has ended. */
  built(): void {
    const { limits, pauseMs = pauseMsDefault, log } = this.#options;
    if (limits.length === 0 || this.#timer !== undefined) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.keep().catch((error: unknown) =>
        log(error, 'cannot prune the build cache to keep it within the configured limits'),
      );
    }, pauseMs).unref();
  }

  /** Keeps to the limits now. */
  async keep(): Promise<void> {
    for (const limit of this.#options.limits) {
      const removed = pruneBuildCache(this.#options, choiceOfLimit(limit, this.#options.nowMs()));
      for await (const _ of removed);
    }
  }

  stop(): void {
    clearTimeout(this.#timer);
  }
}

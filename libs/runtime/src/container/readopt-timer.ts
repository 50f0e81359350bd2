/**
 * Delays adopting a container again after an uncaught error in its fault domain. The delay doubles while errors repeat.
 */
import type { RuntimeClock } from '../options.js';

const delayMsMin = 100;
const delayMsMax = 30_000;
/** After this long without a fault, the delay starts over. */
const quietMs = 60_000;

export class ReadoptTimer {
  readonly #clock: RuntimeClock;
  readonly #adopt: () => Promise<void>;
  #cancel: (() => void) | undefined;
  #delayMs = delayMsMin;
  #lastFaultMs = -Infinity;

  constructor(clock: RuntimeClock, adopt: () => Promise<void>) {
    this.#clock = clock;
    this.#adopt = adopt;
  }

  schedule(): void {
    if (this.#cancel !== undefined) return;
    const nowMs = this.#clock.nowMs();
    this.#delayMs =
      nowMs - this.#lastFaultMs > quietMs ? delayMsMin : Math.min(2 * this.#delayMs, delayMsMax);
    this.#lastFaultMs = nowMs;
    this.#cancel = this.#clock.setTimeout(() => {
      this.#cancel = undefined;
      this.#adopt().catch(() => this.schedule());
    }, this.#delayMs);
  }

  cancel(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }
}

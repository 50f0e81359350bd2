interface Validity {
  notBeforeMs: number;
  notAfterMs: number;
}

/**
 * Returns when a node should renew its certificate: at a random point between 50% and 80% of the certificate's life, so
 * that nodes that joined together do not all renew together. `random` is in [0, 1).
 */
export function renewalTimeMs(options: Validity & { random: number }): number {
  const lifeMs = options.notAfterMs - options.notBeforeMs;
  return Math.round(options.notBeforeMs + lifeMs * (0.5 + 0.3 * options.random));
}

export interface RenewalTimerOptions {
  nowMs(): number;
  /** In [0, 1). */
  fraction(): number;
  /** Called once for each certificate, when its renewal is due or the clock is before its start. */
  renew(): void;
  lookIntervalMs?: number;
}

const lookIntervalMsDefault = 10_000;

/**
 * Calls `renew` when a certificate is due for renewal. It polls the clock, because a timer of several weeks would not
 * notice that the machine slept or that its clock was changed.
 */
export class RenewalTimer {
  readonly #options: RenewalTimerOptions;
  #interval: NodeJS.Timeout | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #startMs = Number.NEGATIVE_INFINITY;

  constructor(options: RenewalTimerOptions) {
    this.#options = options;
  }

  /** Starts tracking this certificate instead of the previous one. */
  follow(validity: Validity): void {
    this.#dueMs = renewalTimeMs({ ...validity, random: this.#options.fraction() });
    this.#startMs = validity.notBeforeMs;
    this.#interval ??= setInterval(
      () => this.look(),
      this.#options.lookIntervalMs ?? lookIntervalMsDefault,
    ).unref();
  }

  look(): void {
    const nowMs = this.#options.nowMs();
    if (nowMs >= this.#startMs && nowMs < this.#dueMs) return;
    this.#forget();
    this.#options.renew();
  }

  stop(): void {
    clearInterval(this.#interval);
    this.#interval = undefined;
    this.#forget();
  }

  #forget(): void {
    this.#startMs = Number.NEGATIVE_INFINITY;
    this.#dueMs = Number.POSITIVE_INFINITY;
  }
}

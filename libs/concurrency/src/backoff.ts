/**
 * Delays that double up to a limit. Each delay is randomly cut by up to half, so that nodes do not all retry at the
 * same time.
 */
export class Backoff {
  readonly #firstMs: number;
  readonly #maxMs: number;
  readonly #fraction: () => number;
  #nextMs: number;

  constructor(options: { firstMs: number; maxMs: number; fraction: () => number }) {
    this.#firstMs = options.firstMs;
    this.#maxMs = options.maxMs;
    this.#fraction = options.fraction;
    this.#nextMs = options.firstMs;
  }

  reset(): void {
    this.#nextMs = this.#firstMs;
  }

  next(): number {
    const delayMs = this.#nextMs;
    this.#nextMs = Math.min(this.#nextMs * 2, this.#maxMs);
    return Math.round(delayMs * (0.5 + 0.5 * this.#fraction()));
  }
}

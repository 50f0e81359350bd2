import { backoffMs, withJitter } from '#libs/model';

/** Counts failures, and returns the delay before each retry, with jitter. */
export class Backoff {
  readonly #options: { firstMs: number; maxMs: number; fraction: () => number };
  #failures = 0;

  constructor(options: { firstMs: number; maxMs: number; fraction: () => number }) {
    this.#options = options;
  }

  reset(): void {
    this.#failures = 0;
  }

  next(): number {
    const { firstMs: first, maxMs: max, fraction } = this.#options;
    return Math.round(withJitter(backoffMs({ first, max }, ++this.#failures), fraction()));
  }
}

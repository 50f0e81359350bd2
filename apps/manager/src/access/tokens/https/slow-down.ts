/** Computes how long to delay the response to an invalid token, by client address. Pure. */
import { backoffMs } from '#libs/model';

const freeAttempts = 5;
const delayMs = { first: 250, max: 8_000 };
const forgetAfterMs = 10 * 60_000;
const addressesMax = 10_000;

export class SlowDown {
  /** Least recently failed first. */
  readonly #failures = new Map<string, { count: number; lastAtMs: number }>();

  /** Counts a wrong token and returns the delay. A valid token is never delayed: clients may share an address. */
  failed(address: string, nowMs: number): number {
    const earlier = this.#failures.get(address);
    const count = earlier !== undefined && nowMs - earlier.lastAtMs < forgetAfterMs ? earlier.count + 1 : 1;
    this.#failures.delete(address);
    this.#failures.set(address, { count, lastAtMs: nowMs });
    const [oldest = address] = this.#failures.keys();
    if (this.#failures.size > addressesMax) this.#failures.delete(oldest);
    return count <= freeAttempts ? 0 : backoffMs(delayMs, count - freeAttempts);
  }
}

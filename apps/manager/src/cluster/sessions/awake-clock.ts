/**
 * The clock by which a leader times the silence of nodes. It stands still while the leader is stalled, because a node's
 * heartbeat or new connection may be waiting unread meanwhile.
 */
import type { Clock } from '../../timing/clock.js';

export class AwakeClock implements Clock {
  readonly #steady: Clock;
  readonly #gapMsMax: () => number;
  #readAtMs = 0;
  #stalledMs = 0;

  /** The owner must read the clock regularly: whatever exceeds `gapMsMax` between two readings counts as a stall. */
  constructor(steady: Clock, gapMsMax: () => number) {
    this.#steady = steady;
    this.#gapMsMax = gapMsMax;
    this.start();
  }

  /** Catches up with the steady clock, at the start of a term. */
  start(): void {
    this.#readAtMs = this.#steady.nowMs();
    this.#stalledMs = 0;
  }

  nowMs(): number {
    const nowMs = this.#steady.nowMs();
    this.#stalledMs += Math.max(0, nowMs - this.#readAtMs - this.#gapMsMax());
    this.#readAtMs = nowMs;
    return nowMs - this.#stalledMs;
  }
}

/**
 * A member's own clock. It runs slightly fast or slow, can jump forward, and delivers no ticks while the process is
 * paused. Ticks are Raft's only notion of time.
 */
import type { Scheduler } from './scheduler.js';

export class SimClock {
  /** Milliseconds of this clock per true millisecond. */
  rate: number;
  readonly #callbacks = new Set<{ everyMs: number; callback: () => void; dueMs: number }>();
  #localMs = 0;
  #readAtMs: number;
  #isWaking = false;
  #isStopped = false;
  readonly #scheduler: Scheduler;

  constructor(scheduler: Scheduler, { rate }: { rate: number }) {
    this.#scheduler = scheduler;

    this.rate = rate;
    this.#readAtMs = scheduler.nowMs;
  }

  every(everyMs: number, callback: () => void): () => void {
    this.#read();
    const ticking = { everyMs, callback, dueMs: this.#localMs + everyMs };
    this.#callbacks.add(ticking);
    this.#wake();
    return () => void this.#callbacks.delete(ticking);
  }

  /** Pauses the ticks. Time keeps passing, and `goOn` delivers the missed ticks. */
  stop(): void {
    this.#isStopped = true;
  }

  goOn(): void {
    if (!this.#isStopped) return;
    this.#isStopped = false;
    this.#catchUp();
    this.#wake();
  }

  #catchUp(): void {
    this.#read();
    if (this.#isStopped) return;
    for (const ticking of this.#callbacks) {
      while (this.#callbacks.has(ticking) && ticking.dueMs <= this.#localMs) {
        ticking.dueMs += ticking.everyMs;
        ticking.callback();
      }
    }
  }

  /** Jumps ahead, as after a machine was suspended. The skipped ticks are delivered at once. */
  jump(aheadMs: number): void {
    this.#localMs += aheadMs;
    this.#catchUp();
  }

  #read(): void {
    const { nowMs } = this.#scheduler;
    this.#localMs += (nowMs - this.#readAtMs) * this.rate;
    this.#readAtMs = nowMs;
  }

  #wake(): void {
    if (this.#isWaking || this.#isStopped || this.#callbacks.size === 0) return;
    this.#isWaking = true;
    const nextMs = Math.min(...[...this.#callbacks].map(({ dueMs }) => dueMs));
    // Add 0.01 ms, so that rounding never makes the wakeup too early.
    this.#scheduler.after((nextMs - this.#localMs) / this.rate + 0.01, () => {
      this.#isWaking = false;
      this.#catchUp();
      this.#wake();
    });
  }
}

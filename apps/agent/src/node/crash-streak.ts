/** Counts the crashes of a process that is restarted at once, and so looks healthy at almost any moment. Pure. */
const steadyMs = 180_000;

export class CrashStreak {
  #count = 0;
  #lastAtMs = -Infinity;

  add(nowMs: number): void {
    this.#count = this.countAt(nowMs) + 1;
    this.#lastAtMs = nowMs;
  }

  /** The crashes since the process last ran for three minutes. */
  countAt(nowMs: number): number {
    return nowMs - this.#lastAtMs < steadyMs ? this.#count : 0;
  }
}

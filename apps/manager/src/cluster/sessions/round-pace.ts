/**
 * Decides when the next round of messages may begin. One change of a service may affect thousands of nodes, so each
 * round is followed by a pause that grows with its number of messages, and doubles while changes continue. Nodes then
 * receive several changes at once, and the leader has time to plan and to serve requests.
 */
const restMsPerMessage = 0.4;
/** The largest factor by which the pause grows. This is the effective bound in small clusters. */
const growthMax = 8;
/**
 * The limit for the grown pause, and for the wait for an urgent round. Only a round to many thousands of nodes causes a
 * longer pause.
 */
const grownMsMax = 1_000;
/** Changes count as continuing if the next round begins within this time after a pause. */
const burstGapMsMax = 500;

export class RoundPace {
  #beganMs = Number.NEGATIVE_INFINITY;
  /**
   * `#restMs` is the pause for the last round's messages alone. `#grownMs` includes the growth for continuing changes.
   */
  #restMs = 0;
  #grownMs = 0;
  #growth = 1;

  began(messages: number, nowMs: number): void {
    const isBurst = nowMs - this.#beganMs < this.#grownMs + burstGapMsMax;
    this.#growth = isBurst ? Math.min(this.#growth * 2, growthMax) : 1;
    const restMs = messages * restMsPerMessage;
    this.#restMs = Math.min(restMs, grownMsMax);
    this.#grownMs = Math.max(restMs, Math.min(restMs * this.#growth, grownMsMax));
    this.#beganMs = nowMs;
  }

  /** `isUrgent` means that something is waiting for the next round, so the pause is not grown. */
  waitMs(nowMs: number, isUrgent: boolean): number {
    return Math.max(0, this.#beganMs + (isUrgent ? this.#restMs : this.#grownMs) - nowMs);
  }
}

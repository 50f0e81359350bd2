/** Decides how long a machine that shuts down waits for its standbys to take over. Pure. */
import type { MachineStop } from '#libs/model';

/** Only `max` limits the wait while a handover runs that no failover could replace. */
const waitsMs = { usual: 60_000, max: 300_000 };
/**
 * After this time the leases are no longer renewed, so that a failover need not wait for them if the handover fails.
 */
const renewedMs = 20_000;
/** Longer than an election. */
export const leaderWaitMs = 10_000;

export class HandoverWait {
  readonly #isPoweroff: boolean;
  #totalMs = 0;
  #usualMs = 0;
  #leaderlessMs = 0;
  #patience = { ms: Infinity, endMs: Infinity };

  constructor(stop: MachineStop | undefined) {
    this.#isPoweroff = stop === 'poweroff';
  }

  /** Counts `ms` of waiting. While there is no leader, pass the last leader's `isOnlyWay`. */
  add(
    ms: number,
    {
      hasLeader,
      isOnlyWay,
      patienceMs = Infinity,
    }: { hasLeader: boolean; isOnlyWay: boolean; patienceMs?: number },
  ): void {
    const isPatient = isOnlyWay && this.#isPoweroff;
    const limitMs = isPatient ? patienceMs : Infinity;
    if (limitMs !== this.#patience.ms)
      this.#patience = { ms: limitMs, endMs: Math.max(waitsMs.usual, this.#totalMs + limitMs) };
    this.#totalMs += ms;
    if (!isPatient || !hasLeader) this.#usualMs += ms;
    this.#leaderlessMs = hasLeader || isPatient ? 0 : this.#leaderlessMs + ms;
  }

  get isOver(): boolean {
    return (
      this.#totalMs >= Math.min(waitsMs.max, this.#patience.endMs) ||
      this.#usualMs >= waitsMs.usual ||
      this.#leaderlessMs >= leaderWaitMs
    );
  }

  get letsLeasesLapse(): boolean {
    return this.#isPoweroff && this.#totalMs >= renewedMs;
  }
}

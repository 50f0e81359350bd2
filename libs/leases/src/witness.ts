import { EnxameError } from '#libs/model';
import type { Grants } from './grants.js';

const rebootMsMax = 5 * 60_000;
const awaitedReboot = 'the home has announced a reboot. If it is back within five minutes, nothing is lost';

/** The standby's node renews leases too, so that a lost quorum stops no database. Everything is keyed by the standby's ID. */
export class Witness {
  readonly #grants: Grants;
  readonly #revoked = new Set<string>();
  readonly #rebootsAtMs = new Map<string, number>();

  constructor(grants: Grants) {
    this.#grants = grants;
  }

  /** The caller must first check on its disk that the standby exists and has not been promoted. */
  renew(standbyId: string, nowMs: number): boolean {
    this.#rebootsAtMs.delete(standbyId);
    if (this.#revoked.has(standbyId)) return false;
    this.#grants.record(standbyId, nowMs);
    return true;
  }

  /** Without a quorum, only this node can hear that the home will be back with newer data. Its next renewal ends the wait. */
  expectReboot(standbyId: string, nowMs: number): void {
    this.#rebootsAtMs.set(standbyId, nowMs);
  }

  /** Call it before an automatic failover. `isRecorded`: the announcement is on disk, perhaps from an earlier agent. */
  requireNoReboot(standbyId: string, nowMs: number, isRecorded = false): void {
    if (isRecorded && !this.#rebootsAtMs.has(standbyId)) this.expectReboot(standbyId, nowMs);
    if (nowMs - (this.#rebootsAtMs.get(standbyId) ?? -Infinity) < rebootMsMax)
      throw new EnxameError('conflict', awaitedReboot, { fault: { kind: 'reboot-awaited' } });
  }

  /** Refuses all further renewals. Returns how long the last one may still last. */
  revoke(standbyId: string, nowMs: number): number {
    this.#revoked.add(standbyId);
    return this.#grants.remainingMs(standbyId, nowMs);
  }

  /** Call it just before the promotion is written to disk. A restart since `revoke` may have allowed new renewals. */
  requireEnded(standbyId: string, nowMs: number): void {
    if (this.revoke(standbyId, nowMs) > 0)
      throw new EnxameError('conflict', "the old node's lease has not ended yet");
  }

  /** Call it when a round has been committed, which shows that the failover was given up. */
  resume(standbyId: string): void {
    this.#revoked.delete(standbyId);
  }
}

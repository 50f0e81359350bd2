/**
 * The age of each standby's copy, which a wrong clock must not understate. A copy's time is stored by the clock of the
 * leader that made it. Every manager therefore also counts, on a monotonic clock, from when it first saw the copy.
 */
import type { Change, ClusterView, CopyAge } from '#libs/model';
import { standbys, volumeDataOf, type StandbyCopy } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';

/** Clocks that NTP keeps right differ by less than this. */
const toleranceMs = 500;
/** A running manager learns of a round within this time. */
const liveMs = 5_000;

export const ageOf = ({ atMs, skippedMs = 0 }: StandbyCopy, nowMs: number): number =>
  nowMs - atMs - skippedMs;

/** The time of the volumes' latest backup. A new round must count as newer, even if the clock has been set back. */
export const latestBackupAtMs = (view: ClusterView, volumes: readonly string[]): number =>
  Math.max(...volumes.map((name) => volumeDataOf(view, name).backup?.atMs ?? 0));

/** What this manager knows of a standby's copy. */
interface Seen extends StandbyCopy {
  /** The copy's instant on the monotonic clock, by this manager's count and by that of the standby's node. */
  steadyAtMs: number;
  measuredAtMs?: number;
  /** This manager saw the round end, rather than reading of it after a restart. */
  wasLive: boolean;
}

export class CopyAges {
  readonly #seen = new Map<string, Seen>();

  readonly #clock: Clock;
  readonly #steadyClock: Clock;

  constructor(clock: Clock, steadyClock: Clock) {
    this.#clock = clock;
    this.#steadyClock = steadyClock;
  }

  /** Call it after every change of a standby. */
  observe(view: ClusterView): void {
    const rows = standbys.rows(view);
    for (const id of this.#seen.keys()) if (rows.get(id) === undefined) this.#seen.delete(id);
    for (const row of rows.all()) {
      const copy = row.copy ?? row.handedOver;
      if (copy === undefined || this.#seen.get(row.id)?.atMs === copy.atMs) continue;
      const ageMs = this.#clock.nowMs() - copy.atMs;
      // If the copy's time is in the future, assume that it was made at the start of a round that has just ended.
      const steadyAtMs = this.#steadyClock.nowMs() - (ageMs < 0 ? Math.max(0, copy.durationMs) : ageMs);
      const last = this.#seen.get(row.id);
      const isCorrection = last !== undefined && last.index === copy.index;
      const wasLive = isCorrection ? last.wasLive : ageMs > -toleranceMs && ageMs < copy.durationMs + liveMs;
      this.#seen.set(row.id, { ...copy, steadyAtMs, wasLive });
    }
  }

  /** Forgets the measured ages when this manager becomes the leader, because its machine may have been suspended since. */
  beginLeading(): void {
    for (const seen of this.#seen.values()) delete seen.measuredAtMs;
  }

  /** Records the age that the standby's node reports. A lower age counts only if that node did not rely on its wall clock. */
  measured(standbyId: string, { ageMs, isCounted }: CopyAge): void {
    const seen = this.#seen.get(standbyId);
    if (seen === undefined) return;
    const beganAtMs = this.#steadyClock.nowMs() - ageMs;
    seen.measuredAtMs = isCounted ? beganAtMs : -Infinity;
    // A node may boot with a wrong clock, which must not overrule this manager's own count.
    if (!isCounted && seen.wasLive) return;
    // Allow for the round's duration, because the copy may be from any moment of it.
    if (beganAtMs + seen.durationMs + toleranceMs < seen.steadyAtMs) seen.steadyAtMs = beganAtMs;
  }

  isMeasured(standbyId: string): boolean {
    return this.#seen.get(standbyId)?.measuredAtMs !== undefined;
  }

  /** The copy's time by this manager's clock. It is never later than the stored one. */
  timeOf(standbyId: string, { atMs }: Pick<StandbyCopy, 'atMs'>): number {
    const seen = this.#seen.get(standbyId);
    if (seen?.atMs !== atMs) return atMs;
    const countedMs = Math.floor(this.#clock.nowMs() - (this.#steadyClock.nowMs() - seen.steadyAtMs));
    return countedMs < atMs - toleranceMs ? countedMs : atMs;
  }

  /**
   * Returns patches that correct the copies' stored times. The leader stores them, so that the status, the alerts and a
   * restarted manager have the right age too.
   */
  corrections(view: ClusterView): Change[] {
    return [...standbys.rows(view).all()].flatMap((row) => {
      const field = row.copy ? 'copy' : 'handedOver';
      const copy = row[field];
      if (copy === undefined) return [];
      const atMs = this.timeOf(row.id, copy);
      const ageMs = this.#steadyClock.nowMs() - (this.#seen.get(row.id)?.measuredAtMs ?? -Infinity);
      const excessMs = Math.max(0, Math.floor(this.#clock.nowMs() - atMs - ageMs));
      const { skippedMs = 0, ...rest } = copy;
      if (atMs === copy.atMs && Math.abs(excessMs - skippedMs) <= toleranceMs) return [];
      return standbys.patch(row, {
        [field]: {
          ...(atMs !== copy.atMs && { stampedAtMs: copy.atMs }),
          ...rest,
          atMs,
          ...(excessMs > toleranceMs && { skippedMs: excessMs }),
        },
      });
    });
  }
}

import { leaseMs } from './terms.js';

/** A grantor waits a sixth longer than a lease lasts. That covers clocks that drift apart by 10%, and the time for the kill. */
const waitFor = (durationMs: number): number => durationMs + durationMs / 6;

/**
 * A grantor's memory of when its leases have certainly ended. Times are on its own monotonic clock. It stores nothing,
 * and instead assumes that its predecessor granted every lease at the last moment.
 */
export class Grants {
  readonly #startedAtMs: number;
  readonly #endsAtMs = new Map<string, number>();
  readonly #extendedAtMs: ((id: string) => number | undefined) | undefined;

  /** `extendedAtMs`: a time after which no predecessor has granted a long lease, if one is known. */
  constructor(startedAtMs: number, extendedAtMs?: (id: string) => number | undefined) {
    this.#extendedAtMs = extendedAtMs;
    this.#startedAtMs = startedAtMs;
  }

  /** Call it before the answer is sent. The holder counts from when it sent the request, which is earlier. */
  record(id: string, nowMs: number, durationMs = leaseMs): void {
    for (const [each, atMs] of this.#endsAtMs) if (atMs < nowMs) this.#endsAtMs.delete(each);
    this.#endsAtMs.set(id, Math.max(this.#endsAtMs.get(id) ?? -Infinity, nowMs + waitFor(durationMs)));
  }

  /** `inheritedMs`: the longest lease that a predecessor may have granted. */
  remainingMs(id: string, nowMs: number, inheritedMs = leaseMs): number {
    const endsAtMs = Math.max(
      this.#endsAtMs.get(id) ?? -Infinity,
      this.#startedAtMs + waitFor(leaseMs),
      Math.min(this.#startedAtMs, this.#extendedAtMs?.(id) ?? Infinity) + waitFor(inheritedMs),
    );
    return Math.max(0, endsAtMs - nowMs);
  }

  /** True if an ordinary lease that is granted now would outlast all earlier ones. */
  isOrdinary(id: string, nowMs: number, inheritedMs: number): boolean {
    return this.remainingMs(id, nowMs, inheritedMs) <= waitFor(leaseMs);
  }
}

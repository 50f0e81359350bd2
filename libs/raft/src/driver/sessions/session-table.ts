/**
 * The session table records which proposals were applied, so that repeating a proposal is harmless (Ongaro's thesis,
 * 6.3). It is part of the replicated state: only applied entries change it, so all members have the same table.
 *
 * A session is one run of one member's process. Its proposals may be applied out of order, so the table remembers each
 * one above `settled`, the sequence up to which the proposer no longer waits. The table is bounded, and evicts the
 * least recently used session. After that, a proposal from an unknown session is refused if that session began before
 * the last use of an evicted one, because the proposal may already have been applied.
 */
import type { SessionHeader } from './envelope.js';

/** Must be the same on every member, or their tables would differ. */
export const sessionsMax = 1024;

/** `expired` means that the session is no longer known, so the entry is skipped. */
export type Verdict = 'first' | 'repeated' | 'expired';

interface Session {
  bornAt: number;
  settled: number;
  /** Sequences above `settled` that were applied. */
  applied: Set<number>;
  /** Index of the newest entry that named the session. */
  usedAt: number;
}

type Stored = [id: number, bornAt: number, settled: number, usedAt: number, applied: number[]];

export class SessionTable {
  readonly #sessions = new Map<number, Session>();
  /** Sessions last used at or before this index may have been evicted. */
  #evictedThrough = 0;

  /** Records the proposal in the entry at `index`. It must be applied only if the verdict is `first`. */
  take(header: SessionHeader, index: number): Verdict {
    const session = this.#find(header) ?? this.#begin(header);
    if (session === undefined) return 'expired';
    session.usedAt = index;
    this.#settle(session, header.settled);
    if (header.sequence <= session.settled || session.applied.has(header.sequence)) return 'repeated';
    session.applied.add(header.sequence);
    this.#evict();
    return 'first';
  }

  /** Outcome of a proposal, as far as the applied entries tell. */
  outcomeOf(header: Pick<SessionHeader, 'session' | 'bornAt' | 'sequence'>): 'applied' | 'open' | 'unknown' {
    const session = this.#find(header);
    if (session === undefined) return header.bornAt < this.#evictedThrough ? 'unknown' : 'open';
    if (session.applied.has(header.sequence)) return 'applied';
    return header.sequence <= session.settled ? 'unknown' : 'open';
  }

  #find({ session: id, bornAt }: Pick<SessionHeader, 'session' | 'bornAt'>): Session | undefined {
    const session = this.#sessions.get(id);
    return session?.bornAt === bornAt ? session : undefined;
  }

  #begin({ session: id, bornAt }: SessionHeader): Session | undefined {
    if (bornAt < this.#evictedThrough || this.#sessions.has(id)) return undefined;
    const session: Session = { bornAt, settled: 0, applied: new Set(), usedAt: 0 };
    this.#sessions.set(id, session);
    return session;
  }

  #settle(session: Session, settled: number): void {
    if (settled <= session.settled) return;
    if (settled - session.settled > session.applied.size) {
      for (const sequence of session.applied) if (sequence <= settled) session.applied.delete(sequence);
    } else {
      for (let sequence = session.settled + 1; sequence <= settled; sequence++) {
        session.applied.delete(sequence);
      }
    }
    session.settled = settled;
  }

  #evict(): void {
    while (this.#sessions.size > sessionsMax) {
      let oldest: [number, Session] | undefined;
      for (const each of this.#sessions) {
        if (oldest === undefined || each[1].usedAt < oldest[1].usedAt) oldest = each;
      }
      if (oldest === undefined) return;
      this.#sessions.delete(oldest[0]);
      this.#evictedThrough = Math.max(this.#evictedThrough, oldest[1].usedAt);
    }
  }

  encode(): Uint8Array {
    const sessions: Stored[] = [...this.#sessions]
      .sort(([a], [b]) => a - b)
      .map(([id, { bornAt, settled, usedAt, applied }]) => [
        id,
        bornAt,
        settled,
        usedAt,
        [...applied].sort((a, b) => a - b),
      ]);
    return Buffer.from(JSON.stringify({ evictedThrough: this.#evictedThrough, sessions }), 'utf8');
  }

  static decode(bytes: Uint8Array): SessionTable {
    const stored = JSON.parse(Buffer.from(bytes).toString('utf8')) as {
      evictedThrough: number;
      sessions: Stored[];
    };
    const table = new SessionTable();
    table.#evictedThrough = stored.evictedThrough;
    for (const [id, bornAt, settled, usedAt, applied] of stored.sessions) {
      table.#sessions.set(id, { bornAt, settled, usedAt, applied: new Set(applied) });
    }
    return table;
  }
}

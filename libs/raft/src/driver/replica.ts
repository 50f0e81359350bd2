/**
 * This member's replicated state: the state machine, the session table and the list of removed members. Committed
 * entries are applied in order, a slice at a time, and snapshots are loaded in steps, so that neither a long backlog
 * nor a large state delays heartbeats.
 */
import { describeError, EnxameError } from '#libs/model';
import { emptyMembership, membersOf } from '../core/membership/membership.js';
import type { Command, Entry, MemberId, Membership, SnapshotMeta } from '../core/types.js';
import type { StateMachine } from '../contract.js';
import type { StoredSnapshot } from '../wal/storage.js';
import { type SessionHeader, unwrapProposal } from './sessions/envelope.js';
import { SessionTable, type Verdict } from './sessions/session-table.js';

export interface ReplicaDependencies {
  stateMachine: StateMachine;
  /** The most entries, and bytes of entries, that are applied before yielding to the event loop. */
  limits: { applySliceEntries: number; applySliceBytes: number };
  soon(callback: () => void): void;
  newestSnapshot(): StoredSnapshot | undefined;
  applied(header: SessionHeader, verdict: Verdict, outcome: { index: number; result: unknown }): void;
  /** Everything through `index` has been applied. */
  advanced(index: number): void;
  membershipChanged(membership: Membership): void;
  /** The state was replaced by a snapshot's. */
  restored(sessions: SessionTable): void;
  fail(error: EnxameError): void;
}

export type ReplicaWork = Extract<
  Command,
  { kind: 'apply' } | { kind: 'membership-changed' } | { kind: 'install-snapshot' }
>;

/** Only the most recently removed members are remembered. Earlier ones learned of their removal long ago. */
const removedMembersMax = 256;

interface Head {
  sessions: string;
  removed: MemberId[];
}

/** The first chunk of every snapshot. */
export function encodeHead({ sessions, removed }: { sessions: SessionTable; removed: MemberId[] }): Buffer {
  const head: Head = { sessions: Buffer.from(sessions.encode()).toString('utf8'), removed };
  return Buffer.from(JSON.stringify(head), 'utf8');
}

export class Replica {
  /** A queue. `#at` is the position of the next entry to apply within its first item. */
  #work: ReplicaWork[] = [];
  #at = 0;
  #isDraining = false;
  /**
   * True if a later turn will continue the work. Without this flag, every incoming message would schedule another turn.
   */
  #isScheduled = false;
  /** The remaining steps of the snapshot at the head of the queue. */
  #loading: Iterator<unknown> | undefined;
  #hasFailed = false;
  #sessions = new SessionTable();
  #removed: MemberId[] = [];

  membership: Membership = emptyMembership;
  lastApplied: { index: number; term: number } = { index: 0, term: 0 };
  /** Bytes of all entries applied since the start of the process. */
  appliedBytes = 0;
  readonly #dependencies: ReplicaDependencies;

  constructor(dependencies: ReplicaDependencies) {
    this.#dependencies = dependencies;
  }

  /** Loads the snapshot at startup, before any other work. */
  recover(snapshot: StoredSnapshot | undefined): void {
    if (snapshot !== undefined) for (const _ of this.#load(snapshot));
  }

  isRemoved(member: MemberId): boolean {
    return this.#removed.includes(member);
  }

  add(work: ReplicaWork): void {
    this.#work.push(work);
  }

  /** Applies a slice; the rest follows in later turns. */
  drain(): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    try {
      this.#applySlice();
    } catch (cause) {
      this.stop();
      const what = `raft: entry ${this.lastApplied.index + 1} cannot be applied: ${describeError(cause)}`;
      this.#dependencies.fail(new EnxameError('internal', what, { cause }));
    } finally {
      this.#isDraining = false;
    }
  }

  stop(): void {
    this.#hasFailed = true;
    this.#work = [];
  }

  #applySlice(): void {
    const { applySliceEntries, applySliceBytes } = this.#dependencies.limits;
    let entriesLeft = applySliceEntries;
    let bytesLeft = applySliceBytes;
    while (!this.#hasFailed) {
      const next = this.#work[0];
      if (next === undefined) return;
      if (next.kind === 'apply') {
        const taken = this.#applyEntries(next.entries, entriesLeft, bytesLeft);
        entriesLeft -= taken.entries;
        bytesLeft -= taken.bytes;
        if (this.#at < next.entries.length) return this.#goOnSoon();
        this.#at = 0;
      }
      if (next.kind === 'install-snapshot' && !this.#install(next.snapshot)) return this.#goOnSoon();
      this.#work.shift();
      // Apply a membership change before reporting its index, so that a snapshot taken then has the right members. Skip
      // changes older than the applied state: if several snapshots arrive in a row, the newest is loaded at once, with
      // its newer membership.
      if (next.kind === 'membership-changed' && next.index >= this.lastApplied.index)
        this.#changeMembership(next.membership);
      if (this.#work[0]?.kind === 'membership-changed') continue;
      if (next.kind === 'apply') this.#dependencies.advanced(this.lastApplied.index);
    }
  }

  #goOnSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#dependencies.soon(() => {
      this.#isScheduled = false;
      this.drain();
    });
  }

  #applyEntries(
    entries: readonly Entry[],
    entriesMax: number,
    bytesMax: number,
  ): { entries: number; bytes: number } {
    const from = this.#at;
    let bytes = 0;
    while (this.#at < entries.length && this.#at - from < entriesMax && bytes < bytesMax) {
      const entry = entries[this.#at] as Entry;
      this.#at++;
      // Skip entries that are already applied. The snapshot that was loaded may be newer than the one the core asked
      // for.
      if (entry.index <= this.lastApplied.index) continue;
      this.#applyEntry(entry);
      bytes += entry.data.length;
    }
    this.appliedBytes += bytes;
    const isPart = this.#at < entries.length;
    if (isPart && this.#at > from) this.#dependencies.advanced(this.lastApplied.index);
    return { entries: this.#at - from, bytes };
  }

  #applyEntry(entry: Entry): void {
    const { stateMachine } = this.#dependencies;
    const { index, term } = entry;
    if (entry.kind !== 'data') {
      stateMachine.advance(index);
      this.lastApplied = { index, term };
      return;
    }
    const proposal = unwrapProposal(entry.data);
    if (proposal === undefined) throw new Error('unsupported proposal format');
    const { header, data } = proposal;
    const verdict = this.#sessions.take(header, index);
    let result: unknown;
    if (verdict === 'first') result = stateMachine.apply({ index, term, data });
    else stateMachine.advance(index);
    this.lastApplied = { index, term };
    this.#dependencies.applied(header, verdict, { index, result });
  }

  #changeMembership(membership: Membership): void {
    const now = membersOf(membership);
    const gone = membersOf(this.membership).filter((member) => !now.includes(member));
    this.#removed = [...this.#removed, ...gone].slice(-removedMembersMax);
    this.membership = membership;
    this.#dependencies.membershipChanged(membership);
    this.#dependencies.advanced(this.lastApplied.index);
  }

  /** Runs one step of loading the snapshot. Returns true when the load is complete. */
  #install(wanted: SnapshotMeta): boolean {
    if (wanted.index <= this.lastApplied.index) return true;
    this.#loading ??= this.#load(this.#stored(wanted));
    if (this.#loading.next().done !== true) return false;
    this.#loading = undefined;
    this.#dependencies.restored(this.#sessions);
    this.#dependencies.membershipChanged(this.membership);
    this.#dependencies.advanced(this.lastApplied.index);
    return true;
  }

  /** Returns the newest snapshot on disk, which may be newer than `wanted`. */
  #stored(wanted: SnapshotMeta): StoredSnapshot {
    const snapshot = this.#dependencies.newestSnapshot();
    if (snapshot === undefined || snapshot.meta.index < wanted.index) {
      throw new Error(`the Raft snapshot at index ${wanted.index} is missing from disk`);
    }
    return snapshot;
  }

  *#load({ meta, chunks }: StoredSnapshot): Generator<unknown, void> {
    const rest = chunks[Symbol.iterator]();
    const first = rest.next();
    if (first.done === true) throw new Error(`the Raft snapshot at index ${meta.index} is empty`);
    const head = JSON.parse(Buffer.from(first.value).toString('utf8')) as Head;
    yield* this.#dependencies.stateMachine.restore({ [Symbol.iterator]: () => rest }, meta.index);
    this.#sessions = SessionTable.decode(Buffer.from(head.sessions, 'utf8'));
    this.#removed = head.removed;
    this.membership = meta.membership;
    this.lastApplied = { index: meta.index, term: meta.term };
  }

  /** Captures the current state. The state machine's chunks are produced lazily. */
  snapshot(): { meta: SnapshotMeta; chunks: Iterable<Uint8Array> } {
    const first = encodeHead({ sessions: this.#sessions, removed: this.#removed });
    const machine = this.#dependencies.stateMachine.snapshot();
    return {
      meta: { ...this.lastApplied, membership: this.membership },
      chunks: (function* () {
        yield first;
        yield* machine;
      })(),
    };
  }
}

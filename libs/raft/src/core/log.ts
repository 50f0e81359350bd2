/**
 * The log since its last compaction, including entries that are not durable yet. The index and term of every entry are
 * in memory. The data is in memory only for the newest entries, up to a limit, and for all entries that are not on disk
 * yet. Other entries are read back on demand: see `loading.ts`.
 */
import { addToOutline, emptyOutline, termInOutline } from './outline.js';
import type { Entry, LogOutline, SnapshotMeta } from './types.js';

/** The estimated memory use of an entry, apart from its data. */
const entryOverheadBytes = 100;

export class CoreLog {
  /** The entry just before the first one here. */
  #base: { index: number; term: number };
  /** The terms and membership changes of all entries. It may begin before `base`, but that part is never queried. */
  #outline: LogOutline;
  /** The entries in memory, which are the end of the log. */
  #held: Entry[] = [];
  #heldBytes = 0;
  /** Entries read back from disk, kept only for the current step. */
  #lent: readonly Entry[] = [];

  /** `outline` describes the part of the log before `entries`, which is only on disk. */
  constructor(snapshot: SnapshotMeta | undefined, entries: readonly Entry[], outline?: LogOutline) {
    this.#base = { index: snapshot?.index ?? 0, term: snapshot?.term ?? 0 };
    this.#outline = outline === undefined ? emptyOutline(this.firstIndex) : structuredClone(outline);
    this.append(entries);
  }

  get firstIndex(): number {
    return this.#base.index + 1;
  }

  get lastIndex(): number {
    return this.#outline.last;
  }

  get lastTerm(): number {
    return this.term(this.lastIndex) as number;
  }

  /** Entries from here on are in memory. */
  get heldFrom(): number {
    return this.lastIndex - this.#held.length + 1;
  }

  /** Undefined when the index is compacted away or past the end. */
  term(index: number): number | undefined {
    if (index <= this.#base.index) return index === this.#base.index ? this.#base.term : undefined;
    return termInOutline(this.#outline, index);
  }

  /**
   * Appends entries. The first must replace an existing entry or follow the last one. Returns the index of the last
   * entry that was kept.
   */
  append(entries: readonly Entry[]): number {
    const first = entries[0];
    if (first === undefined) return this.lastIndex;
    if (first.index < this.firstIndex || first.index > this.lastIndex + 1) {
      throw new Error(
        `internal error: cannot append to the Raft log: entry ${first.index} is outside the range ${this.firstIndex}..${this.lastIndex}`,
      );
    }
    const replaced = this.#held.splice(Math.max(0, first.index - this.heldFrom));
    for (const entry of replaced) this.#heldBytes -= memoryOf(entry);
    for (const entry of entries) {
      addToOutline(this.#outline, entry);
      this.#held.push(entry);
      this.#heldBytes += memoryOf(entry);
    }
    return first.index - 1;
  }

  /**
   * Returns the entries `from` to `through`, inclusive. The limits may shorten the result, but never to nothing.
   * Returns undefined if the first entry is only on disk.
   */
  slice(
    from: number,
    through: number,
    bytesMax: number,
    entriesMax = Number.POSITIVE_INFINITY,
  ): Entry[] | undefined {
    const isHeld = from >= this.heldFrom;
    const entries = isHeld ? this.#held : this.#lent;
    const start = from - (entries[0]?.index ?? from);
    if (!isHeld && entries[start] === undefined) return undefined;
    const end = Math.min(start + through - from + 1, entries.length, start + entriesMax);
    let bytes = 0;
    let at = start;
    for (; at < end; at++) {
      bytes += (entries[at] as Entry).data.length;
      if (bytes > bytesMax && at > start) break;
    }
    return entries.slice(start, at);
  }

  /** Returns the index of the first membership change after `index`. */
  nextMembershipAfter(index: number): number | undefined {
    return this.#outline.memberships.find((each) => each > index);
  }

  compact(through: number): void {
    const term = this.term(through);
    if (through <= this.#base.index || term === undefined) return;
    this.#letGo(Math.max(0, through - this.heldFrom + 1));
    this.#base = { index: through, term };
    const { terms, memberships } = this.#outline;
    const firstTerm = terms.findLastIndex(({ from }) => from <= through + 1);
    terms.splice(0, Math.max(0, firstTerm));
    this.#outline.memberships = memberships.filter((index) => index > through);
  }

  /** Discards the whole log, which the snapshot replaces. */
  reset(snapshot: SnapshotMeta): void {
    this.#base = { index: snapshot.index, term: snapshot.term };
    this.#outline = emptyOutline(this.firstIndex);
    this.#held = [];
    this.#heldBytes = 0;
  }

  /**
   * Makes entries read from disk available until the next `settle`. Skips entries that were replaced after they were
   * requested.
   */
  lend(entries: readonly Entry[]): void {
    const stale = entries.findIndex(({ index, term }) => this.term(index) !== term);
    this.#lent = stale < 0 ? entries : entries.slice(0, stale);
  }

  /**
   * Drops the entries read from disk. If memory use is over the limit, also evicts the oldest durable entries, down to
   * three quarters of the limit so that this happens rarely.
   */
  settle(durableIndex: number, heldBytesMax: number): void {
    this.#lent = [];
    if (this.#heldBytes <= heldBytesMax) return;
    let bytes = this.#heldBytes;
    let count = 0;
    for (const entry of this.#held) {
      if (entry.index > durableIndex || bytes <= heldBytesMax * 0.75) break;
      bytes -= memoryOf(entry);
      count++;
    }
    this.#letGo(count);
  }

  /** Drops the oldest entries in memory. */
  #letGo(count: number): void {
    for (const entry of this.#held.splice(0, count)) this.#heldBytes -= memoryOf(entry);
  }

  /**
   * Returns the highest index at or below `index` whose term is at most `term`. That is where another log, which has
   * `term` at `index`, may still agree with this one. This skips a whole term per round trip (Raft paper, end of 5.3).
   */
  lastIndexOfTermAtMost(index: number, term: number): number {
    const higher = this.#outline.terms.find((each) => each.term > term);
    const last = Math.min(index, this.lastIndex, (higher?.from ?? Number.POSITIVE_INFINITY) - 1);
    return Math.max(this.#base.index, last);
  }
}

function memoryOf({ data }: Entry): number {
  return data.length + entryOverheadBytes;
}

export function bytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { data }) => sum + data.length, 0);
}

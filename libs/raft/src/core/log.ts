/**
 * The log after its last compaction, durable or not. Index and term of every entry are in memory; of the entries
 * themselves only the newest, as far as memory goes, and whatever is not on the disk yet. Others are read back when
 * somebody needs them: see `loading.ts`.
 */
import { addToOutline, emptyOutline, termInOutline } from './outline.js';
import type { Entry, LogOutline, SnapshotMeta } from './types.js';

/** Estimated memory of an entry beside its data. */
const entryOverheadBytes = 100;

export class CoreLog {
  /** The entry just before the first one here. */
  #base: { index: number; term: number };
  /** May begin before `base`: nobody asks there. */
  #outline: LogOutline;
  /** The newest entries, through the last one. */
  #held: Entry[] = [];
  #heldBytes = 0;
  /** Entries read back from the disk, for this step alone. */
  #lent: readonly Entry[] = [];

  /** `outline` is of the log before `entries`, which is on the disk alone. */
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

  /** Adds entries; the first must replace or follow what is there. Returns the index after which the log is new. */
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
   * `from..through`, both included, cut at the limits but never to nothing. Undefined when the first one is on the disk
   * alone.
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

  /** The first change of membership after `index`. */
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

  /** Forgets everything: the snapshot stands for it. */
  reset(snapshot: SnapshotMeta): void {
    this.#base = { index: snapshot.index, term: snapshot.term };
    this.#outline = emptyOutline(this.firstIndex);
    this.#held = [];
    this.#heldBytes = 0;
  }

  /** Entries from the disk, until `settle`. Those that were replaced since they were asked for are left out. */
  lend(entries: readonly Entry[]): void {
    const stale = entries.findIndex(({ index, term }) => this.term(index) !== term);
    this.#lent = stale < 0 ? entries : entries.slice(0, stale);
  }

  /** Once memory is full, the oldest entries that are on the disk leave it; a quarter at once, so that it is rare. */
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
   * The highest index at or below `index` whose term is at most `term`: where another log, which has `term` at
   * `index`, may still agree with this one. Skips a whole term per round trip (Raft paper, end of 5.3).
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

/** Bytes of the entries' data. */
export function bytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { data }) => sum + data.length, 0);
}

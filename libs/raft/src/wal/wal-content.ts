/** The content of a log, built from its records. Later records replace earlier ones. */
import { addToOutline, emptyOutline, termInOutline } from '../core/outline.js';
import type { Entry, HardState, LogOutline, SnapshotMeta } from '../core/types.js';
import { decodeBatch, type ReadBatch } from './records.js';

export interface WalContent {
  hardState: HardState;
  /** Set when the log begins after a snapshot that a leader sent. */
  snapshot?: SnapshotMeta;
  /** At least the entries after the newest snapshot file. */
  entries: Entry[];
  /** Set instead of `entries` if they do not fit in memory. */
  outline?: LogOutline;
  /** Set if an incomplete write was cut off the end. None of it had been acknowledged. */
  torn?: { file: string; offset: number; bytes: number };
}

export type Found = Omit<WalContent, 'entries'>;

export function contentOf(found: Found, payloads: readonly Uint8Array<ArrayBuffer>[]): WalContent {
  const entries = new EntryList();
  for (const payload of payloads) entries.add(decodeBatch(Buffer.from(payload.buffer)));
  return { ...found, entries: entries.take() };
}

export class EntryList {
  #entries: Entry[] = [];

  add(batch: ReadBatch): void {
    if (batch.snapshot !== undefined) this.#entries = [];
    for (const entry of batch.entries) {
      const position = entry.index - (this.#entries[0]?.index ?? entry.index);
      if (position > this.#entries.length) throw new Error(`entries are missing before entry ${entry.index}`);
      // A new leader's entry replaces the old one and all after it.
      this.#entries.length = Math.max(0, position);
      this.#entries.push(entry);
    }
  }

  take(): Entry[] {
    const taken = this.#entries;
    this.#entries = [];
    return taken;
  }
}

/** Keeps copies of the needed frames' payloads, unless their total size exceeds the limit. */
export class PayloadList {
  #payloads: Uint8Array<ArrayBuffer>[] = [];
  #bytes = 0;
  readonly #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get isOver(): boolean {
    return this.#bytes > this.#bytesMax;
  }

  add({ snapshot }: ReadBatch, payload: Uint8Array): void {
    // A snapshot replaces the whole log before it.
    if (snapshot !== undefined) this.#clear();
    this.#bytes += payload.length;
    if (this.isOver) this.#payloads = [];
    else this.#payloads.push(Uint8Array.from(payload));
  }

  take(): Uint8Array<ArrayBuffer>[] {
    const taken = this.#payloads;
    this.#clear();
    return taken;
  }

  #clear(): void {
    this.#payloads = [];
    this.#bytes = 0;
  }
}

/** Builds a log's outline while it is read. A snapshot covers all entries through `after`. */
export class LogShape {
  /** Undefined while there are no entries. */
  outline: LogOutline | undefined;
  snapshot: SnapshotMeta | undefined;
  #hasKept = false;
  readonly #after: number;

  constructor(after: number) {
    this.#after = after;
  }

  /** Term of the entry at `after`, if the log has it. */
  get termAtSnapshot(): number | undefined {
    return this.outline && termInOutline(this.outline, this.#after);
  }

  /**
   * Returns true if the frame is needed to rebuild the log after the snapshot. Throws a RangeError on a gap between
   * entries.
   */
  take({ entries, snapshot }: ReadBatch): boolean {
    if (snapshot !== undefined) {
      this.snapshot = snapshot;
      this.outline = undefined;
      this.#hasKept = false;
    }
    for (const entry of entries) this.#follow(entry);
    // Once a frame is kept, keep all later ones too: even an entry with an old index may replace entries that were
    // kept.
    this.#hasKept ||= entries.some(({ index }) => index > this.#after);
    return snapshot !== undefined || (this.#hasKept && entries.length > 0);
  }

  #follow(entry: Entry): void {
    this.outline ??= emptyOutline(entry.index);
    if (entry.index > this.outline.last + 1)
      throw new RangeError(`entries are missing before entry ${entry.index}`);
    addToOutline(this.outline, entry);
  }
}

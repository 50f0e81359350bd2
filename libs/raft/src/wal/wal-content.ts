/** Content of a log as read from its records, of which later ones replace earlier ones. */
import { addToOutline, emptyOutline, termInOutline } from '../core/outline.js';
import type { Entry, HardState, LogOutline, SnapshotMeta } from '../core/types.js';
import { decodeBatch, type ReadBatch } from './records.js';

export interface WalContent {
  hardState: HardState;
  /** Set when the log begins after a snapshot that a leader sent. */
  snapshot?: SnapshotMeta;
  /** At least the entries after the newest snapshot file. */
  entries: Entry[];
  /** In place of the entries, when they are too many for memory. */
  outline?: LogOutline;
  /** Set when an unfinished write was cut off the end. Nothing of it had been acknowledged. */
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

/** Payloads of the frames that matter, in buffers of their own, for as long as they are not too much for memory. */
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

/** Follows a log while it is read, when a snapshot stands for every entry through `after`. */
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

  /** True when the frame matters. Throws RangeError on a gap between entries. */
  take({ entries, snapshot }: ReadBatch): boolean {
    if (snapshot !== undefined) {
      this.snapshot = snapshot;
      this.outline = undefined;
      this.#hasKept = false;
    }
    for (const entry of entries) this.#follow(entry);
    // An old entry may take others with it that came before; then those that follow it are needed as well.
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

/**
 * The write-ahead log: numbered segment files of frames. Everything here is synchronous, and belongs in a separate
 * thread. `append` either returns when the batch is durable, or throws and leaves nothing that a later `append` or
 * `openWal` would see.
 */
import { join } from 'node:path';
import type { Entry, HardState } from '../core/types.js';
import type { Disk, DiskFile } from './disk.js';
import { type FileCipher, fileCipher, newCipherHeader, type StorageKey } from './file-cipher.js';
import { encodeHeader, type FileOwner } from './file-header.js';
import { encodeFrame, frameChain } from './frame.js';
import { type EntryRange, EntryIndex } from './entry-index.js';
import { type LogEnd, readLog, type Segment, segmentFile, type VisitBatch } from './log-reader.js';
import { lowestIndex, type PackedBatch } from './records.js';
import type { Found } from './wal-content.js';

export interface WalOptions {
  /** A new segment is started once the current one exceeds this size. */
  segmentBytesMax: number;
}

/**
 * The file is preallocated with zeros in steps of this size, so that most syncs need not update the file's length or
 * block map.
 */
const setAsideBytes = 256 * 1024;

export class Wal {
  #file: DiskFile;
  /** The length of the file. The bytes from `end.offset` up to it are zeros. */
  #size: number;

  readonly #disk: Disk;
  readonly #dir: string;
  readonly #options: WalOptions;
  #owner: FileOwner;
  readonly #segments: Segment[];
  #hardState: HardState;
  #end: LogEnd;
  readonly #places: EntryIndex;

  constructor(
    disk: Disk,
    dir: string,
    options: WalOptions,
    owner: FileOwner,
    segments: Segment[],
    hardState: HardState,
    end: LogEnd,
    places: EntryIndex,
  ) {
    this.#disk = disk;
    this.#dir = dir;
    this.#options = options;
    this.#owner = owner;
    this.#segments = segments;
    this.#hardState = hardState;
    this.#end = end;
    this.#places = places;

    this.#file = disk.open(this.#current().path, 'write');
    this.#size = this.#file.size();
  }

  /** Costs one frame, one write and one sync, however many batches were joined into this one. */
  append(batch: PackedBatch): void {
    if (this.#end.offset > this.#options.segmentBytesMax || this.#isOfOtherOwner()) this.#beginSegment();
    const { offset, chain, cipher } = this.#end;
    const frame = encodeFrame(cipher.seal(batch.payload, offset), chain);
    try {
      this.#write(frame, offset);
      this.#file.sync();
    } catch (error) {
      this.#tryToCut(offset);
      throw error;
    }
    this.#end = { offset: offset + frame.length, chain: frameChain(frame), cipher };
    const segment = this.#current();
    this.#places.add(batch.firstIndex, batch.lastIndex, { segment, offset, chain });
    segment.lastIndex = Math.max(segment.lastIndex, batch.lastIndex);
    this.#hardState = batch.hardState;
  }

  /** Reads entries that were appended and not released. Throws `data-damaged` if a frame is corrupt. */
  read(range: EntryRange): Entry[] {
    return this.#places.read(this.#disk, range);
  }

  /** Removes whole segments whose every entry is at or before `index`. The segment being written stays. */
  release(index: number): void {
    let removed = false;
    while (this.#segments.length > 1 && (this.#segments[0]?.lastIndex ?? 0) <= index) {
      const segment = this.#segments.shift() as Segment;
      this.#disk.remove(segment.path);
      this.#places.forget(segment);
      removed = true;
    }
    if (removed) this.#disk.syncDirectory(this.#dir);
  }

  /** The next batch is encrypted with the first of these. */
  useKeys(keys: readonly StorageKey[]): void {
    this.#owner = { ...this.#owner, keys };
  }

  keyIds(): string[] {
    return this.#segments.flatMap(({ keyId }) => (keyId === undefined ? [] : [keyId]));
  }

  close(): void {
    this.#file.close();
  }

  #write(frame: Buffer, offset: number): void {
    const end = offset + frame.length;
    if (end <= this.#size) return this.#file.write(frame, offset);
    const step = Math.min(setAsideBytes, this.#options.segmentBytesMax);
    const size = Math.ceil(end / step) * step;
    try {
      this.#file.write(Buffer.concat([frame], size - offset), offset);
      this.#size = size;
    } catch (error) {
      // If the disk has no room to preallocate, write just the frame, which may still fit.
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
      this.#file.truncate(offset);
      this.#size = offset;
      this.#file.write(frame, offset);
      this.#size = end;
    }
  }

  /**
   * Removes any partial frame after a failed write. If this fails too, the next `openWal` cuts off the incomplete
   * frame.
   */
  #tryToCut(offset: number): void {
    try {
      this.#file.truncate(offset);
      this.#size = offset;
    } catch {
      // The caller reports the original error.
    }
  }

  #isOfOtherOwner(): boolean {
    const { keyId, clusterId } = this.#current();
    return keyId !== this.#owner.keys[0]?.id || clusterId !== this.#owner.clusterId;
  }

  #beginSegment(): void {
    const created = createSegment(this.#disk, this.#dir, this.#owner, {
      sequence: this.#current().sequence + 1,
      chain: this.#end.chain,
      hardState: this.#hardState,
    });
    const file = this.#disk.open(created.segment.path, 'write');
    this.#file.close();
    this.#file = file;
    this.#size = created.end.offset;
    this.#end = created.end;
    this.#segments.push(created.segment);
  }

  #current(): Segment {
    const last = this.#segments.at(-1);
    if (last === undefined) throw new Error('internal error: the Raft log has no segment file');
    return last;
  }
}

/** Reads the whole log like `readLog`, cuts any torn frame off its end, and opens it for appending. */
export function openWal(
  disk: Disk,
  dir: string,
  options: WalOptions & FileOwner,
  visit: VisitBatch,
): { wal: Wal; found: Found } {
  disk.makeDirectory(dir);
  for (const name of disk.list(dir)) if (name.endsWith('.tmp')) disk.remove(join(dir, name));
  const places = new EntryIndex();
  const log = readLog(disk, dir, options, (batch, payload, place) => {
    visit(batch, payload, place);
    places.add(lowestIndex(batch.entries), batch.entries.at(-1)?.index ?? 0, place);
  });
  const { segments, hardState, snapshot, torn, end: foundEnd } = log;
  let end = foundEnd;
  if (end === undefined) {
    const created = createSegment(disk, dir, options, { sequence: 1, chain: 0, hardState });
    segments.push(created.segment);
    end = created.end;
  }
  settle(disk, segments.at(-1), torn?.offset);
  disk.syncDirectory(dir);
  return {
    wal: new Wal(disk, dir, options, options, segments, hardState, end, places),
    found: {
      hardState,
      ...(snapshot === undefined ? {} : { snapshot }),
      ...(torn === undefined ? {} : { torn }),
    },
  };
}

/**
 * Syncs the log that was just read. If the previous process was killed between a write and its sync, the last frames
 * may only be in the page cache, yet from now on they count as durable.
 */
function settle(disk: Disk, last: Segment | undefined, cutAt: number | undefined): void {
  if (last === undefined) return;
  const file = disk.open(last.path, 'write');
  try {
    if (cutAt !== undefined) file.truncate(cutAt);
    file.sync();
  } finally {
    file.close();
  }
}

/**
 * Creates a segment file. It gets its final name only when its header is complete, so a segment without a header means
 * corruption, never a crash.
 */
function createSegment(
  disk: Disk,
  dir: string,
  owner: FileOwner,
  { sequence, chain, hardState }: { sequence: number; chain: number; hardState: HardState },
): { segment: Segment; end: LogEnd } {
  const path = join(dir, segmentFile(sequence));
  const temporary = `${path}.tmp`;
  const cipherHeader = newCipherHeader(owner.keys);
  const header = encodeHeader({ kind: 'segment', sequence, chain, hardState }, owner, cipherHeader);
  const cipher: FileCipher = fileCipher({
    header: cipherHeader,
    headerBytes: header.frame,
    keys: owner.keys,
    path,
  });
  const file = disk.open(temporary, 'create');
  try {
    file.write(header.frame, 0);
    file.sync();
  } finally {
    file.close();
  }
  disk.rename(temporary, path);
  disk.syncDirectory(dir);
  return {
    segment: {
      sequence,
      path,
      keyId: cipherHeader?.keyId,
      clusterId: owner.clusterId,
      cipher,
      lastIndex: 0,
    },
    end: { offset: header.frame.length, chain: header.chain, cipher },
  };
}

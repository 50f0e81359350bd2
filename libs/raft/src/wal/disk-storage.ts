/** The synchronous storage implementation, which handles one request at a time on a `Disk`. */
import { dirname, join } from 'node:path';
import { assertNever, describeError, EnxameError, type ErrorCode, isEnxameError } from '#libs/model';
import type { SnapshotMeta } from '../core/types.js';
import type { Disk } from './disk.js';
import type { FileOwner } from './file-header.js';
import { packBatch, packEntries } from './records.js';
import {
  newestSnapshot,
  newestMeta,
  newestSnapshotPath,
  removeOldSnapshots,
  removeUnfinished,
  snapshotKeyIds,
  SnapshotFileReader,
  SnapshotFileWriter,
} from './snapshot-file.js';
import { joinSnapshot } from './snapshot-join.js';
import type { StorageOptions, StorageReply, StorageRequest, StoredSnapshot } from './storage.js';
import { openWal, type Wal } from './wal.js';
import { type Found, LogShape, PayloadList } from './wal-content.js';

export class DiskStorage {
  readonly #writers = new Map<number, SnapshotFileWriter>();
  readonly #readers = new Map<number, SnapshotFileReader>();

  readonly #disk: Disk;
  #options: StorageOptions;
  #owner: FileOwner;
  readonly #wal: Wal;

  private constructor(disk: Disk, options: StorageOptions, owner: FileOwner, wal: Wal) {
    this.#disk = disk;
    this.#options = options;
    this.#owner = owner;
    this.#wal = wal;
  }

  /**
   * Opens the storage. The returned `payloads` are those of the frames that hold a snapshot marker, or entries after
   * the newest snapshot. `contentOf` decodes them. There are none if they exceed `heldBytesMax`.
   */
  static open(
    disk: Disk,
    options: StorageOptions,
  ): { storage: DiskStorage; found: Found; payloads: Uint8Array<ArrayBuffer>[] } {
    const snapshots = snapshotFolder(options);
    disk.makeDirectory(snapshots);
    removeUnfinished(disk, snapshots);
    // A snapshot may have been renamed just before the process was killed. Sync it, so that the log does not build on a
    // snapshot that a power cut could undo.
    disk.syncDirectory(snapshots);
    removeOldSnapshots(disk, snapshots, options.keptSnapshots);
    const owner = ownerOf(options);
    const newest = newestMeta(disk, snapshots, owner);
    const shape = new LogShape(newest?.index ?? 0);
    const payloads = new PayloadList(options.heldBytesMax);
    const { wal, found } = openWal(
      disk,
      join(options.dir, 'wal'),
      { ...options, ...owner },
      (batch, payload) => {
        if (shape.take(batch)) payloads.add(batch, payload);
      },
    );
    const note = joinSnapshot(shape, found.hardState, newest);
    if (note !== undefined) {
      const packed = packBatch(note);
      wal.append(packed);
      payloads.add({ ...note, entries: [] }, packed.payload);
      Object.assign(found, { snapshot: note.snapshot, hardState: note.hardState });
    }
    if (payloads.isOver && shape.outline !== undefined) found.outline = shape.outline;
    // Sync the directories too, so that they survive a power cut along with their content.
    disk.syncDirectory(options.dir);
    disk.syncDirectory(dirname(options.dir));
    return { storage: new DiskStorage(disk, options, owner, wal), found, payloads: payloads.take() };
  }

  handle(request: StorageRequest): StorageReply {
    try {
      return this.#execute(request);
    } catch (error) {
      // After a failed sync, the kernel may have dropped the unwritten pages, so the log cannot be used any more.
      const isFatal = ['append', 'read-entries', 'release'].includes(request.kind);
      return failure(this.#options.dir, error, isFatal);
    }
  }

  #execute(request: StorageRequest): StorageReply {
    switch (request.kind) {
      case 'append':
        this.#wal.append(request.batch);
        return done;
      case 'read-entries':
        return { kind: 'entries', payload: packEntries(this.#wal.read(request.range)) };
      case 'release':
        this.#wal.release(request.index);
        return done;
      case 'adjust':
        this.#options = { ...this.#options, ...request.options };
        this.#owner = ownerOf(this.#options);
        this.#wal.useKeys(this.#owner.keys);
        return done;
      case 'key-ids': {
        const ids = [...this.#wal.keyIds(), ...snapshotKeyIds(this.#disk, this.#snapshots(), this.#owner)];
        return { kind: 'key-ids', ids: [...new Set(ids)] };
      }
      case 'snapshot-begin': {
        const { handle, meta } = request;
        const writer = new SnapshotFileWriter(this.#disk, this.#snapshots(), meta, this.#owner, handle);
        this.#writers.set(handle, writer);
        return done;
      }
      case 'snapshot-write':
        return { kind: 'wanted', number: this.#write(request) };
      case 'snapshot-finish':
        this.#writer(request.handle).finish(request.id);
        this.#writers.delete(request.handle);
        removeOldSnapshots(this.#disk, this.#snapshots(), this.#options.keptSnapshots);
        return done;
      case 'snapshot-abort':
        this.#writers.get(request.handle)?.abort();
        this.#writers.delete(request.handle);
        return done;
      case 'snapshot-open':
        return { kind: 'snapshot', snapshot: this.#openReader(request.handle) };
      case 'snapshot-read':
        return { kind: 'chunk', chunk: this.#read(request) };
      case 'snapshot-close':
        this.#readers.get(request.handle)?.close();
        this.#readers.delete(request.handle);
        return done;
      case 'close':
        for (const reader of this.#readers.values()) reader.close();
        for (const writer of this.#writers.values()) writer.abort();
        this.#wal.close();
        return done;
      default:
        return assertNever(request, 'storage request');
    }
  }

  #write(request: Extract<StorageRequest, { kind: 'snapshot-write' }>): number {
    const writer = this.#writer(request.handle);
    for (const [position, chunk] of request.chunks.entries()) {
      if (request.number + position === writer.chunkCount) writer.add(chunk);
    }
    return writer.chunkCount;
  }

  #openReader(handle: number): { meta: SnapshotMeta; id: string } | undefined {
    const path = newestSnapshotPath(this.#disk, this.#snapshots());
    if (path === undefined) return undefined;
    const reader = new SnapshotFileReader(this.#disk, path, this.#owner);
    this.#readers.set(handle, reader);
    return { meta: reader.meta, id: reader.id() };
  }

  #read({ handle, number }: Extract<StorageRequest, { kind: 'snapshot-read' }>): Buffer | undefined {
    const reader = this.#readers.get(handle);
    if (reader === undefined)
      throw new Error(`internal error: no Raft snapshot is open for reading with handle ${handle}`);
    if (number < reader.chunkCount) reader.rewind();
    while (reader.chunkCount < number) {
      if (reader.next() === undefined) {
        throw new EnxameError(
          'invalid-argument',
          `the snapshot at index ${reader.meta.index} has no chunk ${number}`,
        );
      }
    }
    return reader.next();
  }

  #writer(handle: number): SnapshotFileWriter {
    const writer = this.#writers.get(handle);
    if (writer === undefined)
      throw new Error(`internal error: no Raft snapshot is open for writing with handle ${handle}`);
    return writer;
  }

  #snapshots(): string {
    return snapshotFolder(this.#options);
  }
}

/** Returns the newest snapshot on disk. It writes nothing, so the storage does not have to be open. */
export function readNewestSnapshot(disk: Disk, options: StorageOptions): StoredSnapshot | undefined {
  return newestSnapshot(disk, snapshotFolder(options), ownerOf(options));
}

function ownerOf({ clusterId, keys = [] }: StorageOptions): FileOwner {
  return { keys, ...(clusterId === undefined ? {} : { clusterId }) };
}

export function failure(
  dir: string,
  error: unknown,
  isFatal: boolean,
): Extract<StorageReply, { kind: 'failed' }> {
  const words = describeError(error);
  // An `EnxameError` already names its file.
  const message = isEnxameError(error) ? words : `raft log ${dir}: ${words}`;
  return { kind: 'failed', code: codeOf(error), message, isFatal };
}

const done: StorageReply = { kind: 'done' };

function snapshotFolder({ dir }: StorageOptions): string {
  return join(dir, 'snapshots');
}

function codeOf(error: unknown): ErrorCode {
  if (isEnxameError(error)) return error.code;
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  return code === 'ENOSPC' || code === 'EDQUOT' ? 'resource-exhausted' : 'internal';
}

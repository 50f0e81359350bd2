/** Contract between the driver and its storage, and the messages that carry it to the storage's thread. */
import type { EnxameError, ErrorCode } from '#libs/model';
import type { Entry, SnapshotMeta } from '../core/types.js';
import type { StorageKey } from './file-cipher.js';
import type { EntryRange } from './entry-index.js';
import type { PackedBatch, WalBatch } from './records.js';
import type { WalContent } from './wal-content.js';

export interface StorageOptions {
  /** Created if missing. Only one process may use it at a time. */
  dir: string;
  segmentBytesMax: number;
  /** If the log after the snapshot is larger than this, it is not loaded into memory when it is opened. */
  heldBytesMax: number;
  /** The number of snapshots kept in addition to the newest. */
  keptSnapshots: number;
  /** If set, a log that belongs to another cluster is refused. */
  clusterId?: string;
  /** The first key encrypts new data, and the others are only used for reading. Without keys, nothing is encrypted. */
  keys?: readonly StorageKey[];
}

export type StorageAdjustment = Partial<Pick<StorageOptions, 'keys' | 'keptSnapshots'>>;

export interface StorageEvents {
  /** Every batch up to this sequence is durable. Not called from within `append`. */
  persisted(sequence: number): void;
  /** Called once; nothing is written after it. */
  failed(error: EnxameError): void;
}

/**
 * Rejects with `data-damaged` (with the file and offset in the message), or with `conflict` if the directory is in use.
 */
export type OpenStorage = (options: StorageOptions, events: StorageEvents) => Promise<OpenedStorage>;

export interface OpenedStorage {
  storage: RaftStorage;
  content: WalContent;
}

export interface RaftStorage {
  /**
   * `sequence` must increase. Batches may be written together, and `persisted` is called only for the last one of each
   * write.
   */
  append(batch: WalBatch, sequence: number): void;
  /** Reads durable entries, which a pending write may be about to replace. A rejection is also reported to `failed`. */
  readEntries(range: EntryRange): Promise<readonly Entry[]>;
  /** Allows the log through `index` to be deleted. */
  release(index: number): void;
  /** The chunks are read from disk lazily. Throws `data-damaged` if the file is corrupt. */
  newestSnapshot(): StoredSnapshot | undefined;
  /** The snapshot becomes the newest one only once it is complete and durable. If this rejects, nothing has changed. */
  writeSnapshot(meta: SnapshotMeta, chunks: Iterable<Uint8Array>): Promise<void>;
  /** Opens the newest snapshot for sending to another member. It stays readable even if newer snapshots replace it. */
  openSnapshot(): Promise<SnapshotReader | undefined>;
  /** Starts writing a snapshot that another member sends. */
  receiveSnapshot(meta: SnapshotMeta, id: string): Promise<SnapshotWriter>;
  /** Takes effect from the next write. Earlier keys must still be passed as long as any file needs them. */
  adjust(options: StorageAdjustment): Promise<void>;
  /** Ids of the keys that files on the disk are encrypted with. */
  keyIdsInUse(): Promise<readonly string[]>;
  /** Waits until all appended batches are written. */
  close(): Promise<void>;
}

export interface StoredSnapshot {
  meta: SnapshotMeta;
  chunks: Iterable<Uint8Array>;
}

export interface SnapshotReader {
  meta: SnapshotMeta;
  /** Identifies the content, and includes its checksum. The same id means the same chunks. */
  id: string;
  /** Returns the chunk with this zero-based number, or undefined after the last chunk. */
  read(number: number): Promise<Uint8Array | undefined>;
  close(): Promise<void>;
}

export interface SnapshotWriter {
  /**
   * Accepts chunks in order, and resolves with the number of the next one. A chunk with another number is ignored, so a
   * broken stream can resume from the returned number.
   */
  write(number: number, chunk: Uint8Array): Promise<number>;
  /** Durably makes this the newest snapshot. Rejects with `data-damaged` if the content does not match its id. */
  finish(): Promise<void>;
  /** Removes the partial snapshot. */
  abort(): Promise<void>;
}

export type StorageRequest =
  | { kind: 'append'; batch: PackedBatch }
  | { kind: 'read-entries'; range: EntryRange }
  | { kind: 'release'; index: number }
  | { kind: 'adjust'; options: StorageAdjustment }
  | { kind: 'key-ids' }
  | { kind: 'snapshot-begin'; handle: number; meta: SnapshotMeta }
  | { kind: 'snapshot-write'; handle: number; number: number; chunks: readonly Uint8Array[] }
  | { kind: 'snapshot-finish'; handle: number; id: string | undefined }
  | { kind: 'snapshot-abort'; handle: number }
  | { kind: 'snapshot-open'; handle: number }
  | { kind: 'snapshot-read'; handle: number; number: number }
  | { kind: 'snapshot-close'; handle: number }
  | { kind: 'close' };

export type StorageReply =
  | { kind: 'done' }
  | { kind: 'key-ids'; ids: readonly string[] }
  /** To be read by `decodeBatch`. */
  | { kind: 'entries'; payload: Uint8Array<ArrayBuffer> }
  | { kind: 'wanted'; number: number }
  | { kind: 'snapshot'; snapshot: { meta: SnapshotMeta; id: string } | undefined }
  | { kind: 'chunk'; chunk: Uint8Array | undefined }
  /** With `isFatal`, nothing more will be written. Everything that was acknowledged is on disk. */
  | { kind: 'failed'; code: ErrorCode; message: string; isFatal: boolean };

/** Answers every request once, in order, and never before `send` has returned. */
export interface StorageChannel {
  send(request: StorageRequest, done: (reply: StorageReply) => void): void;
  /** Called after `close` has been answered, or after a fatal failure. */
  end(): Promise<void>;
}

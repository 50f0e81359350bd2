/**
 * The driver's side of the storage. Merges the batches that arrive during a write (group commit), and passes snapshots
 * on in pieces.
 */
import { EnxameError } from '#libs/model';
import type { Entry, SnapshotMeta } from '../core/types.js';
import type { EntryRange } from './entry-index.js';
import { decodeBatch, packBatch, type WalBatch } from './records.js';
import type {
  RaftStorage,
  SnapshotReader,
  SnapshotWriter,
  StorageAdjustment,
  StorageChannel,
  StorageEvents,
  StorageOptions,
  StorageReply,
  StorageRequest,
  StoredSnapshot,
} from './storage.js';

/** Snapshot chunks are passed to the storage in groups of about this size. */
const handOverBytes = 256 * 1024;

export class QueuedStorage implements RaftStorage {
  #waiting: (WalBatch & { entries: Entry[]; sequence: number }) | undefined;
  #isWriting = false;
  #failure: EnxameError | undefined;
  #whenIdle: (() => void) | undefined;
  #nextHandle = 1;

  readonly #channel: StorageChannel;
  readonly #events: StorageEvents;
  #options: StorageOptions;
  readonly #readNewest: (options: StorageOptions) => StoredSnapshot | undefined;

  constructor(
    channel: StorageChannel,
    events: StorageEvents,
    options: StorageOptions,
    readNewest: (options: StorageOptions) => StoredSnapshot | undefined,
  ) {
    this.#channel = channel;
    this.#events = events;
    this.#options = options;
    this.#readNewest = readNewest;
  }

  append(batch: WalBatch, sequence: number): void {
    if (this.#failure !== undefined) return;
    if (this.#waiting === undefined || batch.snapshot !== undefined) {
      this.#waiting = { ...batch, entries: [...batch.entries], sequence };
    } else {
      // Entries can simply be appended: when the log is read, a later entry replaces an earlier one with the same
      // index.
      this.#waiting.hardState = batch.hardState;
      this.#waiting.sequence = sequence;
      for (const entry of batch.entries) this.#waiting.entries.push(entry);
    }
    this.#writeNext();
  }

  async readEntries(range: EntryRange): Promise<readonly Entry[]> {
    const { payload } = await this.#ask({ kind: 'read-entries', range }, 'entries');
    return decodeBatch(Buffer.from(payload.buffer)).entries;
  }

  release(index: number): void {
    if (this.#failure === undefined)
      this.#channel.send({ kind: 'release', index }, (reply) => this.#check(reply));
  }

  newestSnapshot(): StoredSnapshot | undefined {
    return this.#readNewest(this.#options);
  }

  async writeSnapshot(meta: SnapshotMeta, chunks: Iterable<Uint8Array>): Promise<void> {
    const handle = this.#nextHandle++;
    await this.#request({ kind: 'snapshot-begin', handle, meta });
    try {
      let number = 0;
      let gathered: Uint8Array[] = [];
      let gatheredBytes = 0;
      const handOver = async (): Promise<void> => {
        await this.#request({ kind: 'snapshot-write', handle, number, chunks: gathered });
        number += gathered.length;
        gathered = [];
        gatheredBytes = 0;
      };
      for (const chunk of chunks) {
        gathered.push(chunk);
        gatheredBytes += chunk.length;
        // Waiting for `handOver` also lets the event loop run during a large snapshot.
        if (gatheredBytes >= handOverBytes) await handOver();
      }
      await handOver();
      await this.#request({ kind: 'snapshot-finish', handle, id: undefined });
    } catch (error) {
      await this.#abortSnapshot(handle);
      throw error;
    }
  }

  async openSnapshot(): Promise<SnapshotReader | undefined> {
    const handle = this.#nextHandle++;
    const { snapshot } = await this.#ask({ kind: 'snapshot-open', handle }, 'snapshot');
    if (snapshot === undefined) return undefined;
    return {
      ...snapshot,
      read: async (number) => (await this.#ask({ kind: 'snapshot-read', handle, number }, 'chunk')).chunk,
      close: async () => {
        if (this.#failure === undefined) await this.#request({ kind: 'snapshot-close', handle });
      },
    };
  }

  async receiveSnapshot(meta: SnapshotMeta, id: string): Promise<SnapshotWriter> {
    const handle = this.#nextHandle++;
    await this.#request({ kind: 'snapshot-begin', handle, meta });
    return {
      write: async (number, chunk) =>
        (await this.#ask({ kind: 'snapshot-write', handle, number, chunks: [chunk] }, 'wanted')).number,
      finish: async () => {
        try {
          await this.#request({ kind: 'snapshot-finish', handle, id });
        } catch (error) {
          await this.#abortSnapshot(handle);
          throw error;
        }
      },
      abort: () => this.#abortSnapshot(handle),
    };
  }

  async adjust(options: StorageAdjustment): Promise<void> {
    this.#options = { ...this.#options, ...options };
    await this.#request({ kind: 'adjust', options });
  }

  async keyIdsInUse(): Promise<readonly string[]> {
    return (await this.#ask({ kind: 'key-ids' }, 'key-ids')).ids;
  }

  async close(): Promise<void> {
    if (this.#isWriting) {
      await new Promise<void>((resolve) => {
        this.#whenIdle = resolve;
      });
    }
    if (this.#failure === undefined) await this.#request({ kind: 'close' });
    await this.#channel.end();
  }

  #writeNext(): void {
    if (this.#isWriting || this.#waiting === undefined) return;
    this.#isWriting = true;
    const batch = packBatch(this.#waiting);
    const { sequence } = this.#waiting;
    this.#waiting = undefined;
    this.#channel.send({ kind: 'append', batch }, (reply) => {
      this.#isWriting = false;
      if (this.#check(reply)) {
        this.#events.persisted(sequence);
        this.#writeNext();
      }
      if (!this.#isWriting) this.#whenIdle?.();
    });
  }

  /** Returns false if the reply is a failure. A fatal failure also stops the storage. */
  #check(reply: StorageReply): boolean {
    if (reply.kind !== 'failed') return true;
    if (reply.isFatal && this.#failure === undefined) {
      this.#failure = new EnxameError(reply.code, reply.message);
      this.#events.failed(this.#failure);
    }
    return false;
  }

  #request(request: StorageRequest): Promise<StorageReply> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#channel.send(request, (reply) => {
        this.#check(reply);
        if (reply.kind === 'failed') reject(new EnxameError(reply.code, reply.message));
        else resolve(reply);
      });
    });
  }

  async #ask<K extends StorageReply['kind']>(
    request: StorageRequest,
    kind: K,
  ): Promise<Extract<StorageReply, { kind: K }>> {
    const reply = await this.#request(request);
    if (reply.kind !== kind)
      throw new Error(
        `internal error: the Raft storage sent a reply of type "${reply.kind}" instead of "${kind}"`,
      );
    return reply as Extract<StorageReply, { kind: K }>;
  }

  /**
   * Aborts a snapshot write. Errors are ignored, because they would hide the error that caused the abort. The next
   * start removes unfinished files.
   */
  async #abortSnapshot(handle: number): Promise<void> {
    if (this.#failure !== undefined) return;
    await this.#request({ kind: 'snapshot-abort', handle }).catch(() => undefined);
  }
}

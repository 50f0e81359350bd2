/**
 * Stores blobs by digest. A blob under its final name is complete: it is written under a temporary name while being
 * hashed, then synced and renamed. For a blob that a registry also has, the sync may be deferred, and the blob is
 * marked as unsynced until then.
 */
import { makeFolderSync, syncFolder } from '#libs/files';
import { EnxameError, type Digest } from '#libs/model';
import { createHash, type Hash } from 'node:crypto';
import { createReadStream, renameSync } from 'node:fs';
import { open, readFile, readdir, rename, rm, stat, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { isDigest } from '../reference/reference.js';
import { digestOf, hexOf } from './digest.js';
import { diskError, isZeros, temporaryName } from './disk.js';
import type { BackgroundSync } from './background-sync.js';
import type { Lease } from './leases.js';

/** Limit on bytes queued while a write is under way; above it `write` waits. */
const waitingBytesMax = 1024 * 1024;

type Publish = (
  temporary: string,
  blob: { digest: Digest; sizeBytes: number; durable: boolean },
) => Promise<void>;

/** A blob that is being written. It is invisible to others until `commit`, and is discarded by `abort`. */
export class BlobWriter {
  readonly #hash: Hash = createHash('sha256');
  #given = 0;
  #written = 0;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #writing: Promise<void> | undefined;
  #failure: { error: unknown } | undefined;
  /** Called whenever the file has grown. */
  onGrowth: (() => void) | undefined;

  #endsInHole = false;
  readonly #file: FileHandle;
  readonly #publish: Publish;

  constructor(
    file: FileHandle,
    /** The file's path until it is committed. */
    readonly temporary: string,
    publish: Publish,
  ) {
    this.#file = file;
    this.#publish = publish;
  }

  /** Size of the bytes given so far, written or not. */
  get sizeBytes(): number {
    return this.#given;
  }

  /** Digest of the bytes given so far, written or not. */
  get digest(): Digest {
    return `sha256:${this.#hash.copy().digest('hex')}` as Digest;
  }

  /** Takes ownership of the chunk. The caller must not modify it, because chunks are written later in batches. */
  async write(chunk: Uint8Array): Promise<void> {
    this.#check();
    this.#hash.update(chunk);
    this.#given += chunk.length;
    this.#waiting.push(chunk);
    this.#waitingBytes += chunk.length;
    this.#writing ??= this.#writeWaiting();
    while (this.#waitingBytes > waitingBytesMax && this.#writing !== undefined) await this.#writing;
    this.#check();
  }

  #check(): void {
    if (this.#failure !== undefined) throw diskError('cannot write an image blob', this.#failure.error);
  }

  async #writeWaiting(): Promise<void> {
    try {
      while (this.#waiting.length > 0 && this.#failure === undefined) {
        const batch = this.#waiting;
        this.#waiting = [];
        this.#waitingBytes = 0;
        await this.#writeBatch(batch);
        this.onGrowth?.();
      }
    } catch (error) {
      this.#failure = { error };
    }
    this.#writing = undefined;
  }

  async #writeBatch(batch: Uint8Array[]): Promise<void> {
    // Skip batches of zeros, which keeps sparse files sparse and saves disk bandwidth.
    if (batch.every(isZeros)) {
      this.#written += batch.reduce((sum, chunk) => sum + chunk.length, 0);
      this.#endsInHole = true;
      return;
    }
    this.#endsInHole = false;
    for (let rest = batch; rest.length > 0; ) {
      const { bytesWritten } = await this.#file.writev(rest, this.#written);
      this.#written += bytesWritten;
      rest = withoutFirst(rest, bytesWritten);
    }
  }

  /**
   * With `durable`, the blob is on disk when this resolves. Otherwise it is synced shortly afterwards, and a power cut
   * may lose it.
   */
  async commit({ durable = true } = {}): Promise<Digest> {
    const digest = this.digest;
    try {
      await this.#writing;
      this.#check();
      if (this.#endsInHole) await this.#file.truncate(this.#written);
      if (durable) await this.#file.sync();
      await this.#file.close();
      await this.#publish(this.temporary, { digest, sizeBytes: this.#written, durable });
    } catch (error) {
      await this.#file.close().catch(() => undefined);
      await rm(this.temporary, { force: true });
      throw diskError(`cannot store the blob ${digest}`, error);
    }
    return digest;
  }

  async abort(): Promise<void> {
    this.#waiting = [];
    await this.#writing;
    await this.#file.close();
    await rm(this.temporary, { force: true });
  }
}

function withoutFirst(chunks: readonly Uint8Array[], bytes: number): Uint8Array[] {
  let skipped = 0;
  return chunks.flatMap((chunk) => {
    const rest = chunk.subarray(Math.min(chunk.length, Math.max(0, bytes - skipped)));
    skipped += chunk.length;
    return rest.length > 0 ? [rest] : [];
  });
}

export class ContentStore {
  readonly #blobDir: string;
  readonly #markDir: string;
  readonly #sizes = new Map<Digest, number>();
  readonly #temporaryDir: string;
  readonly #backgroundSync: BackgroundSync;

  constructor(dir: string, temporaryDir: string, backgroundSync: BackgroundSync) {
    this.#temporaryDir = temporaryDir;
    this.#backgroundSync = backgroundSync;

    this.#blobDir = join(dir, 'blobs', 'sha256');
    this.#markDir = join(dir, 'blobs', 'unsynced');
  }

  /** Loads the list of stored blobs, and removes those that an earlier boot left unsynced. */
  async start(): Promise<void> {
    for (const folder of [this.#blobDir, this.#markDir]) makeFolderSync(folder);
    for (const name of await readdir(this.#markDir)) {
      const mark = join(this.#markDir, name);
      if (this.#backgroundSync.isOfThisBoot(await readFile(mark, 'utf8'))) {
        this.#backgroundSync.schedule(mark);
      } else {
        await rm(join(this.#blobDir, name), { force: true });
        await rm(mark, { force: true });
      }
    }
    for (const name of await readdir(this.#blobDir)) {
      const digest = `sha256:${name}`;
      if (isDigest(digest)) this.#sizes.set(digest, (await stat(join(this.#blobDir, name))).size);
    }
  }

  #markOf(digest: Digest): string {
    return join(this.#markDir, hexOf(digest));
  }

  path(digest: Digest): string {
    return join(this.#blobDir, hexOf(digest));
  }

  sizeOf(digest: Digest): number | undefined {
    return this.#sizes.get(digest);
  }

  has(digest: Digest): boolean {
    return this.#sizes.has(digest);
  }

  digests(): Digest[] {
    return [...this.#sizes.keys()];
  }

  async writer(): Promise<BlobWriter> {
    const temporary = join(this.#temporaryDir, temporaryName());
    try {
      const file = await open(temporary, 'wx', 0o600);
      return new BlobWriter(file, temporary, async (from, { digest, sizeBytes, durable }) => {
        const mark = this.#markOf(digest);
        // Write the mark before the rename, so that an unsynced blob can never be mistaken for a durable one.
        if (!durable) await this.#backgroundSync.writeMark(mark);
        await rename(from, this.path(digest));
        if (durable) await syncFolder(this.#blobDir);
        else this.#backgroundSync.schedule(mark);
        this.#sizes.set(digest, sizeBytes);
      });
    } catch (error) {
      throw diskError('cannot write an image blob', error);
    }
  }

  async put(bytes: Uint8Array): Promise<Digest> {
    const digest = digestOf(bytes);
    if (!this.has(digest)) await this.write([bytes]);
    return digest;
  }

  /** Like `put`, and protects the blob from garbage collection. */
  keep(bytes: Uint8Array, lease: Lease): Promise<Digest> {
    lease.hold(digestOf(bytes));
    return this.put(bytes);
  }

  /** Stores a stream as a blob. `lease` holds it from before it becomes visible. */
  async write(
    chunks: AsyncIterable<Uint8Array> | Uint8Array[],
    lease?: Lease,
  ): Promise<{ digest: Digest; size: number }> {
    const writer = await this.writer();
    try {
      for await (const chunk of chunks) await writer.write(chunk);
    } catch (error) {
      await writer.abort();
      throw error;
    }
    lease?.hold(writer.digest);
    return { digest: await writer.commit(), size: writer.sizeBytes };
  }

  /** Streams the bytes from `from` up to, but not including, `end`. */
  stream(digest: Digest, from = 0, end = Infinity): Readable {
    return createReadStream(this.path(digest), { start: from, end: end - 1, highWaterMark: 256 * 1024 });
  }

  /** Reads a small blob and verifies its digest. Throws `data-damaged` on a mismatch. */
  async read(digest: Digest, bytesMax: number): Promise<Buffer> {
    const size = this.#sizes.get(digest);
    if (size === undefined)
      throw new EnxameError('not-found', `the blob ${digest} is missing from this node's image store`);
    if (size > bytesMax) {
      throw new EnxameError(
        'invalid-argument',
        `the blob ${digest} is too large: ${size} bytes (the limit is ${bytesMax})`,
      );
    }
    const bytes = await readFile(this.path(digest));
    if (digestOf(bytes) !== digest) {
      throw new EnxameError('data-damaged', `the stored blob ${this.path(digest)} does not match its digest`);
    }
    return bytes;
  }

  async remove(digest: Digest): Promise<void> {
    this.#sizes.delete(digest);
    // Rename synchronously, so that a download of the same blob that starts now does not have its result unlinked.
    const rubbish = join(this.#temporaryDir, temporaryName());
    renameSync(this.path(digest), rubbish);
    await rm(rubbish, { force: true });
    this.#backgroundSync.forget(this.#markOf(digest));
    await rm(this.#markOf(digest), { force: true });
  }
}

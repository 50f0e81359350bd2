/**
 * Stores each unpacked layer once, in `layers/<diff id>/fs`, as a read-only lower directory for overlays. A layer under
 * its final name is complete: it is unpacked under a temporary name, verified against its diff ID and then renamed.
 * Until it is synced to disk, it holds a mark with the boot ID. A layer marked by an earlier boot is discarded, and
 * unpacked again from its blob.
 */
import { readIfPresent } from '#libs/files';
import { EnxameError, undivided, type Digest, type FaultDomains } from '#libs/model';
import { createReadStream, mkdirSync, renameSync } from 'node:fs';
import { mkdir, open, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hexOf } from '../content/digest.js';
import { diskError, errnoOf, temporaryName } from '../content/disk.js';
import { Limiter } from '#libs/concurrency';
import type { BackgroundSync } from '../content/background-sync.js';
import { isDigest } from '../reference/reference.js';
import { Growth } from './growth.js';
import { readTree, removeTree, syncFileSystem, writeLayer, type ProgramInput } from './unpack-program.js';

const sizeFile = 'size';
const unsyncedFile = 'unsynced';

export interface LayerStoreOptions {
  dir: string;
  temporaryDir: string;
  /** Path of enxame-unpack. */
  program: string;
  /** The limit on a layer's uncompressed size, because a small compressed file could otherwise fill any disk. */
  layerBytesMax: number;
  /** The maximum number of layers that are unpacked concurrently. */
  unpackingMax: number | (() => number);
  backgroundSync: BackgroundSync;
  faults?: FaultDomains;
}

/** A layer that is being unpacked while its blob is still downloading. End it with `whole` or `abandon`. */
export interface ArrivingLayer {
  /** Call when the blob's file has grown. */
  grown(): void;
  /** Call when the blob's file is complete and verified. */
  whole(): void;
  /** Call when the download has failed. Resolves once the partial layer is removed. */
  abandon(): Promise<void>;
  /** Settles like `ensure`. */
  readonly unpacked: Promise<void>;
}

/** A temporary directory of unpacked files, which is not a stored layer. */
export interface OwnFolder {
  path: string;
  remove(): Promise<void>;
}

export class LayerStore {
  readonly #layerDir: string;
  readonly #sizes = new Map<Digest, number>();
  readonly #running = new Map<Digest, Promise<void>>();
  readonly #limiter: Limiter;
  readonly #options: LayerStoreOptions;

  constructor(options: LayerStoreOptions) {
    this.#options = options;

    this.#limiter = new Limiter(options.unpackingMax);
    this.#layerDir = join(options.dir, 'layers');
  }

  async start(): Promise<void> {
    const { backgroundSync } = this.#options;
    mkdirSync(this.#layerDir, { recursive: true, mode: 0o711 });
    for (const name of await readdir(this.#layerDir)) {
      const diffId = `sha256:${name}`;
      if (!isDigest(diffId)) continue;
      const size = readIfPresent(join(this.#layerDir, name, sizeFile));
      const writtenIn = readIfPresent(join(this.#layerDir, name, unsyncedFile));
      const isWhole =
        /^\d+$/.test(size ?? '') && (writtenIn === undefined || backgroundSync.isOfThisBoot(writtenIn));
      if (!isWhole) {
        await this.#discard(join(this.#layerDir, name));
        continue;
      }
      if (writtenIn !== undefined) backgroundSync.schedule(this.#markOf(diffId));
      this.#sizes.set(diffId, Number(size));
    }
  }

  #markOf(diffId: Digest): string {
    return join(this.#layerDir, hexOf(diffId), unsyncedFile);
  }

  has(diffId: Digest): boolean {
    return this.#sizes.has(diffId);
  }

  /** Bytes of the layer's files; 0 when it is not unpacked. */
  sizeOf(diffId: Digest): number {
    return this.#sizes.get(diffId) ?? 0;
  }

  diffIds(): Digest[] {
    return [...this.#sizes.keys()];
  }

  /** Returns the layer's directory, for use as an overlay's lower directory. */
  path(diffId: Digest): string {
    return join(this.#layerDir, hexOf(diffId), 'fs');
  }

  /**
   * Unpacks a layer from its blob, unless it is already unpacked. Concurrent calls for one layer share the work.
   * Rejects with `invalid-argument` if the blob is damaged, malicious or does not match `diffId`, and with
   * `resource-exhausted` if the disk is full.
   */
  async ensure(diffId: Digest, blobPath: string): Promise<void> {
    if (this.#sizes.has(diffId)) return;
    let work = this.#running.get(diffId);
    if (work === undefined) {
      work = this.#limiter
        .run(() => this.#unpack(diffId, blobPath))
        .finally(() => this.#running.delete(diffId));
      this.#running.set(diffId, work);
    }
    await work;
  }

  /**
   * Starts unpacking a layer whose blob is still being written. Returns undefined if the layer is unpacked or in
   * progress, or if the concurrency limit is reached.
   */
  arriving(diffId: Digest, blobPath: string): ArrivingLayer | undefined {
    if (this.#sizes.has(diffId) || this.#running.has(diffId) || this.#limiter.isFull) return undefined;
    const growth = new Growth();
    const unpacked = this.#limiter.run(() => this.#unpack(diffId, blobPath, growth));
    // Prevents an unhandled rejection if nobody awaits `unpacked`. Callers that do still get the error.
    const settled = unpacked.catch(() => undefined);
    return {
      grown: () => growth.grown(),
      whole: () => growth.whole(),
      abandon: async () => {
        growth.fail(new EnxameError('unavailable', `layer ${diffId} was not received completely`));
        await settled;
      },
      unpacked,
    };
  }

  #unpack(diffId: Digest, blobPath: string, growth?: Growth): Promise<void> {
    const { faults = undivided } = this.#options;
    const domain = { kind: 'layer', name: diffId };
    return faults.contain(domain, () => this.#unpackHere(diffId, blobPath, growth));
  }

  async #unpackHere(diffId: Digest, blobPath: string, growth?: Growth): Promise<void> {
    const blob = await open(blobPath, 'r');
    try {
      const input: ProgramInput = { descriptor: blob.fd, ...(growth === undefined ? {} : { growth }) };
      await this.#write(input, `layer ${diffId}`, (digest) => {
        if (digest === diffId) return;
        throw new EnxameError(
          'invalid-argument',
          `layer verification failed: the uncompressed layer has digest ${digest}, but the image config expects ${diffId}`,
        );
      });
    } finally {
      await blob.close();
    }
  }

  /**
   * Unpacks a tar whose diff ID is known only at its end. `accept` receives the diff ID before the layer gets its final
   * name, and can lease the layer or reject it by throwing.
   */
  async add(tar: AsyncIterable<Buffer>, what: string, accept: (diffId: Digest) => void): Promise<void> {
    await this.#limiter.run(() => this.#write(tar, what, accept));
  }

  /** Unpacks a tar into a private temporary directory. */
  async unpackApart(tar: AsyncIterable<Buffer>, what: string): Promise<OwnFolder> {
    const { program, temporaryDir, layerBytesMax: bytesMax } = this.#options;
    const folder = join(temporaryDir, temporaryName());
    const remove = (): Promise<void> => removeTree(program, folder);
    try {
      await mkdir(folder, { mode: 0o711 });
      await this.#limiter.run(() => writeLayer(program, folder, tar, { what, bytesMax }));
    } catch (error) {
      await remove();
      throw diskError(`cannot unpack ${what}`, error);
    }
    return { path: join(folder, 'fs'), remove };
  }

  /** Unpacks blobs, bottom first, into the single directory `folder`/fs, and syncs it to disk. */
  async unpackRoot(folder: string, blobPaths: readonly string[]): Promise<void> {
    const { program, layerBytesMax: bytesMax } = this.#options;
    const what = 'the root file system';
    const unpack = (input: ProgramInput): Promise<unknown> =>
      this.#limiter.run(() => writeLayer(program, folder, input, { what, bytesMax }));
    const parts: OwnFolder[] = [];
    try {
      const [only, ...more] = blobPaths;
      if (only !== undefined && more.length === 0) await unpack(createReadStream(only));
      else {
        for (const path of blobPaths) parts.unshift(await this.unpackApart(createReadStream(path), what));
        await unpack(
          readTree(
            program,
            parts.map(({ path }) => path),
            '/',
          ),
        );
      }
      await rm(join(folder, 'trash'), { recursive: true, force: true });
      await syncFileSystem(program, folder);
    } catch (error) {
      throw diskError(`cannot unpack ${what}`, error);
    } finally {
      for (const part of parts) await part.remove();
    }
  }

  async #write(input: ProgramInput, what: string, accept: (diffId: Digest) => void): Promise<void> {
    const { program, temporaryDir, backgroundSync, layerBytesMax: bytesMax } = this.#options;
    const folder = join(temporaryDir, temporaryName());
    try {
      await mkdir(folder, { mode: 0o711 });
      const { sizeBytes, diffId } = await writeLayer(program, folder, input, { what, bytesMax });
      accept(diffId);
      await rm(join(folder, 'trash'), { recursive: true });
      await writeFile(join(folder, sizeFile), String(sizeBytes));
      await backgroundSync.writeMark(join(folder, unsyncedFile));
      if (this.#sizes.has(diffId)) return await removeTree(program, folder);
      try {
        await rename(folder, join(this.#layerDir, hexOf(diffId)));
      } catch (error) {
        // Another operation has stored the same layer meanwhile.
        if (errnoOf(error) !== 'ENOTEMPTY' && errnoOf(error) !== 'EEXIST') throw error;
        await removeTree(program, folder);
      }
      this.#sizes.set(diffId, sizeBytes);
      backgroundSync.schedule(this.#markOf(diffId));
    } catch (error) {
      await removeTree(program, folder);
      throw diskError(`cannot unpack ${what}`, error);
    }
  }

  async remove(diffId: Digest): Promise<void> {
    this.#sizes.delete(diffId);
    this.#options.backgroundSync.forget(this.#markOf(diffId));
    await this.#discard(join(this.#layerDir, hexOf(diffId)));
  }

  /**
   * Renames first, synchronously, so that an interrupted removal leaves garbage in the temporary directory and not a
   * partial layer.
   */
  async #discard(folder: string): Promise<void> {
    const rubbish = join(this.#options.temporaryDir, temporaryName());
    renameSync(folder, rubbish);
    await removeTree(this.#options.program, rubbish);
  }
}

/** An operation that creates images on this node: a build, a commit or an import. */
import { EnxameError, type Digest, type ImageId } from '#libs/model';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { membersFromRoot } from '../build/source/rooted-members.js';
import { SourceTree, type SourceMember } from '../build/source/source-tree.js';
import type { CopyTarget } from '../build/copy.js';
import {
  compressed,
  gzipped,
  packedLayer,
  type Compression,
  type PackableLayer,
} from '../content/compression.js';
import type { ContentDescriptor } from '../content/external-content.js';
import { decompress } from '../content/decompress.js';
import { temporaryName } from '../content/disk.js';
import { parseImageConfig, type ImageConfig } from '../content/image-config.js';
import type { Lease } from '../content/leases.js';
import { composeManifest, mediaTypes } from '../content/manifest.js';
import { hostPlatform } from '../content/platform.js';
import type { OwnFolder } from '../layers/layer-store.js';
import { lookUp, packLayer, readTree } from '../layers/unpack-program.js';
import type { ImageWork, NewImageStep, StoredLayer } from '../contract.js';
import { downloadBlob } from '../registry/download.js';
import type { OpenedBlob } from '../registry/client.js';
import { unpackLayer, type ImageStorage } from './finish-image.js';
import type { ManifestRecord } from './image-records.js';

export interface ImageWorkDependencies {
  storage: ImageStorage;
  lease: Lease;
  program: string;
  temporaryDir: string;
  /** Releases the lease and collects the garbage. */
  release(): Promise<void>;
}

export class DiskImageWork implements ImageWork {
  readonly #trees: { tree: SourceTree; file: string }[] = [];
  readonly #folders: OwnFolder[] = [];
  readonly #packed = new Map<string, Promise<PackableLayer>>();
  readonly #dependencies: ImageWorkDependencies;

  constructor(dependencies: ImageWorkDependencies) {
    this.#dependencies = dependencies;
  }

  hold(id: ImageId): void {
    const { storage, lease } = this.#dependencies;
    const record = storage.catalog.recordOf(id);
    if (record === undefined) throw new EnxameError('not-found', `No such image: ${id}`);
    lease.hold(id);
    for (const { digest, layers } of record.manifests) {
      lease.hold(digest);
      for (const layer of layers) lease.hold(layer.digest);
    }
    for (const diffId of storage.catalog.diffIdsOf(id) ?? []) lease.hold(diffId);
  }

  findBuilt(parent: ImageId | undefined, buildKey: string): ImageId | undefined {
    return this.#dependencies.storage.catalog.findBuilt(parent, buildKey);
  }

  layerOf(id: ImageId, index: number): StoredLayer | undefined {
    const { catalog } = this.#dependencies.storage;
    const layer = catalog.recordOf(id)?.manifests[0]?.layers[index];
    const diffId = catalog.diffIdsOf(id)?.[index];
    if (layer === undefined || diffId === undefined) return undefined;
    return { digest: layer.digest, diffId, sizeBytes: layer.size, mediaType: layer.mediaType };
  }

  async addLayer(tar: AsyncIterable<Buffer>, what: string): Promise<StoredLayer> {
    const { storage, lease } = this.#dependencies;
    const writer = await storage.content.writer();
    const teed = async function* (): AsyncGenerator<Buffer> {
      for await (const chunk of tar) {
        await writer.write(chunk);
        yield chunk;
      }
    };
    try {
      await storage.layers.add(teed(), what, (diffId) => {
        lease.hold(diffId);
        if (diffId !== writer.digest)
          throw new Error(
            `internal error: the digest of ${what} differs between the unpacked layer and the stored blob`,
          );
      });
    } catch (error) {
      await writer.abort();
      throw error;
    }
    const sizeBytes = writer.sizeBytes;
    const digest = await writer.commit();
    return { digest, diffId: digest, sizeBytes, mediaType: mediaTypes.ociLayer };
  }

  packLayer(upperDir: string, mountPlaces: readonly string[] = []): Promise<StoredLayer> {
    const tar = packLayer(this.#dependencies.program, upperDir, mountPlaces);
    return this.addLayer(tar, "the container's changes");
  }

  async ownFolder(tar: AsyncIterable<Buffer>, what: string): Promise<string> {
    const folder = await this.#dependencies.storage.layers.unpackApart(tar, what);
    this.#folders.push(folder);
    return folder.path;
  }

  unpacked(archive: AsyncIterable<Buffer>, what: string): AsyncGenerator<Buffer> {
    return decompress(archive, what);
  }

  sourceTree(tar: AsyncIterable<Buffer>): Promise<SourceTree> {
    return this.#keptTree((file) => SourceTree.read(tar, file));
  }

  sourceTreeOf(members: AsyncIterable<SourceMember>): Promise<SourceTree> {
    return this.#keptTree((file) => SourceTree.take(members, file));
  }

  async #keptTree(read: (scratchFile: string) => Promise<SourceTree>): Promise<SourceTree> {
    const file = join(this.#dependencies.temporaryDir, temporaryName());
    const tree = await read(file);
    this.#trees.push({ tree, file });
    return tree;
  }

  imageTree(layers: readonly string[], path: string, onTheWay?: CopyTarget['existing']): Promise<SourceTree> {
    // An image without layers has an empty root.
    const tar = layers.length === 0 ? Readable.from([]) : readTree(this.#dependencies.program, layers, path);
    return onTheWay === undefined ? this.sourceTree(tar) : this.sourceTreeOf(membersFromRoot(tar, onTheWay));
  }

  async lookUp(layers: readonly string[], path: string): Promise<CopyTarget> {
    if (layers.length === 0) {
      // In an image without layers, no component of the path exists.
      return {
        path: path
          .split('/')
          .filter((part) => part !== '' && part !== '.')
          .join('/'),
        existing: [],
      };
    }
    const [found] = await lookUp(this.#dependencies.program, layers, [path]);
    return found ?? { path: '', existing: [] };
  }

  async addImage(step: NewImageStep): Promise<ImageId> {
    const { catalog } = this.#dependencies.storage;
    const parent = step.parent === undefined ? undefined : catalog.imageOf(step.parent).config;
    return this.#addConfig(Buffer.from(JSON.stringify(configDocument(step, parent))), step);
  }

  addConfig(config: Buffer, of: ImageId): Promise<ImageId> {
    return this.#addConfig(config, { parent: of });
  }

  async #addConfig(
    bytes: Buffer,
    { parent, layer, buildKey }: Pick<NewImageStep, 'parent' | 'layer' | 'buildKey'>,
  ): Promise<ImageId> {
    const { storage, lease } = this.#dependencies;
    const { catalog, content } = storage;
    const digest = await content.keep(bytes, lease);
    const base = parent === undefined ? undefined : catalog.recordOf(parent)?.manifests[0];
    const layers: ManifestRecord['layers'] = [...(base?.layers ?? [])];
    if (layer !== undefined)
      layers.push({ digest: layer.digest, size: layer.sizeBytes, mediaType: layer.mediaType });
    const manifest = composeManifest({ digest, size: bytes.length }, layers);
    const manifestDigest = await content.keep(manifest, lease);
    const id = digest as string as ImageId;
    await catalog.add(
      {
        id,
        config: parseImageConfig(bytes),
        manifest: { digest: manifestDigest, mediaType: mediaTypes.ociManifest, layers, indexes: [] },
        parent,
        buildKey,
      },
      storage.nowMs(),
    );
    return id;
  }

  /** Cached, because several outputs of a build share the same layers. */
  packedLayer(layer: PackableLayer, compression: Compression): Promise<PackableLayer> {
    const { storage, lease } = this.#dependencies;
    const key = JSON.stringify([layer.digest, compression]);
    const packing =
      this.#packed.get(key) ?? packedLayer({ content: storage.content, lease }, layer, compression);
    this.#packed.set(key, packing);
    return packing;
  }

  async takeLayer(
    { digest, size, mediaType }: Pick<ContentDescriptor, 'digest' | 'size' | 'mediaType'>,
    diffId: Digest,
    read: () => AsyncIterable<Buffer>,
  ): Promise<StoredLayer> {
    const { storage, lease } = this.#dependencies;
    await this.takeBlob({ digest, size }, read);
    await unpackLayer(storage, lease, { digest, diffId });
    return { digest, diffId, sizeBytes: size, mediaType };
  }

  async takeBlob(
    blob: Pick<ContentDescriptor, 'digest' | 'size'>,
    read: () => AsyncIterable<Buffer>,
  ): Promise<void> {
    const { storage, lease } = this.#dependencies;
    const { content, nowMs } = storage;
    lease.hold(blob.digest);
    if (content.has(blob.digest)) return;
    const options = { content, attemptsMax: 1, retryDelayMs: 0, bytesPerSecondMin: 0 };
    const open = async (): Promise<OpenedBlob> => ({ body: read(), from: 0 });
    await downloadBlob({ ...options, open, blob, nowMs, onProgress: () => undefined });
  }

  keepBlobs(digests: readonly Digest[]): void {
    for (const digest of digests) this.#dependencies.lease.hold(digest);
  }

  async addCompressed(tar: AsyncIterable<Buffer>): Promise<{ digest: Digest; size: number }> {
    const { storage, lease } = this.#dependencies;
    return storage.content.write(compressed(tar, gzipped), lease);
  }

  unpackRoot(folder: string, layers: readonly Digest[]): Promise<void> {
    const { storage } = this.#dependencies;
    return storage.layers.unpackRoot(
      folder,
      layers.map((digest) => storage.content.path(digest)),
    );
  }

  async putBlob(bytes: Buffer): Promise<Digest> {
    const { storage, lease } = this.#dependencies;
    return storage.content.keep(bytes, lease);
  }

  sizeOf(digest: Digest): number {
    return this.#dependencies.storage.content.sizeOf(digest) ?? 0;
  }

  readBlob(digest: Digest): Readable {
    return this.#dependencies.storage.content.stream(digest);
  }

  async end(): Promise<void> {
    for (const { tree, file } of this.#trees.splice(0)) {
      await tree.close();
      await rm(file, { force: true });
    }
    for (const folder of this.#folders.splice(0)) await folder.remove();
    await this.#dependencies.release();
  }
}

/** Returns the config of the image that results from applying one step to its parent. */
function configDocument(step: NewImageStep, parent: ImageConfig | undefined): Record<string, unknown> {
  const created = new Date(step.createdAtMs).toISOString();
  const platform = hostPlatform();
  const author = step.author ?? parent?.author;
  const diffIds: Digest[] = [...(parent?.diffIds ?? []), ...(step.layer ? [step.layer.diffId] : [])];
  const variant = step.variant ?? parent?.variant;
  const history = {
    created,
    ...(author ? { author } : {}),
    ...(step.createdBy === '' ? {} : { created_by: step.createdBy }),
    ...(step.comment ? { comment: step.comment } : {}),
    ...(step.layer === undefined ? { empty_layer: true } : {}),
    ...(step.mark === undefined ? {} : { enxame_step: step.mark }),
  };
  return {
    architecture: step.architecture ?? (parent?.architecture || platform.architecture),
    ...(variant === undefined ? {} : { variant }),
    os: step.os ?? (parent?.os || platform.os),
    ...(author ? { author } : {}),
    created,
    config: step.config,
    history: [...(parent?.history ?? []), history],
    rootfs: { type: 'layers', diff_ids: diffIds },
  };
}

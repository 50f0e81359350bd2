/** The node's images: `contract.ts` documents each method. */
import { makeFolderSync } from '#libs/files';
import { EnxameError, undivided, type Digest, type FaultDomains, type ImageId } from '#libs/model';
import { mkdirSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { importArchive } from './archive/import.js';
import { loadArchive } from './archive/load.js';
import { saveArchive, selectNamed, selectSaved } from './archive/save.js';
import { ClusterPulls } from './cluster/cluster-pulls.js';
import type { ContentSource, ContentTarget } from './content/external-content.js';
import { ContentStore } from './content/content-store.js';
import { Limiter } from '#libs/concurrency';
import { BackgroundSync } from './content/background-sync.js';
import { fitsPlatform, type Platform } from './content/platform.js';
import { Outbound } from './outbound/outbound.js';
import { LayerStore } from './layers/layer-store.js';
import { defaultUnpackProgram, removeTree, syncFileSystem } from './layers/unpack-program.js';
import type {
  ClusterImages,
  HeldTag,
  Image,
  ImageWork,
  ImageEvent,
  ImageStore,
  ImportOptions,
  Progress,
  PullOptions,
  RegistryAuth,
  SearchResult,
  StoredIndex,
} from './contract.js';
import {
  canonicalString,
  familiarName,
  familiarString,
  parseReference,
  repositoryOf,
  withDefaultTag,
} from './reference/reference.js';
import type { RemoteDescription } from './registry/describe.js';
import type { RegistryOptions } from './registry/endpoint.js';
import type { RegistryContext } from './registry/context.js';
import { pushImage } from './registry/push.js';
import { openRepository, readRepository, type RepositoryRequest } from './registry/repository.js';
import { checkLogin, type LoginRequest } from './registry/login.js';
import { searchRegistry, tagsOfRepository, type SearchRequest } from './registry/search.js';
import { SharedWork } from './registry/shared-work.js';
import { unpackLayer, type ImageStorage } from './store/finish-image.js';
import { Catalog } from './store/catalog.js';
import { addDigestName, namesOf } from './store/deploy-builds.js';
import { ImageRecords, type Origin } from './store/image-records.js';
import { DiskImageWork } from './store/image-work.js';
import { Garbage } from './store/garbage.js';
import { removeImage, type RemovalOptions, type RemovedLine } from './store/remove-image.js';

export interface ImageStoreOptions {
  /** The store owns this entire directory, and only one process may use it at a time. */
  dir: string;
  clock: { nowMs(): number };
  /** Receives non-fatal problems, such as a peer that does not answer or a damaged record that was set aside. */
  log?: (message: string, error: unknown) => void;
  registry?: RegistryOptions;
  /** Defaults to direct connections without a proxy. Closed with the store. */
  outbound?: Outbound;
  /** The path of enxame-unpack. Defaults to this project's build of it. */
  unpackProgram?: string;
  /** The limit on a layer's uncompressed size. */
  layerBytesMax?: number;
  /** Each pull, download and unpacking runs in its own fault domain. By default, a fault ends the process. */
  faults?: FaultDomains;
}

const defaultLayerBytesMax = 64 * 1024 ** 3;
const defaultDownloadsMax = 3;
const defaultUploadsMax = 5;

export function createImageStore(options: ImageStoreOptions): ImageStore {
  return new DiskImageStore(options);
}

class DiskImageStore implements ImageStore {
  readonly #temporaryDir: string;
  readonly #emptyDir: string;
  readonly #program: string;
  readonly #storage: ImageStorage;
  readonly #backgroundSync: BackgroundSync;
  readonly #garbage: Garbage;
  readonly outbound: Outbound;
  readonly #context: RegistryContext & { uploads: Limiter };
  readonly #pulls: ClusterPulls;
  readonly #listeners = new Set<(event: ImageEvent) => void>();
  readonly #options: ImageStoreOptions;

  constructor(options: ImageStoreOptions) {
    this.#options = options;

    const { dir, clock, log = () => undefined, registry = {}, faults = undivided } = options;
    const downloadsMax = (): number => registry.downloadsMax ?? defaultDownloadsMax;
    this.#temporaryDir = join(dir, 'tmp');
    this.#emptyDir = join(dir, 'empty');
    this.#program = options.unpackProgram ?? defaultUnpackProgram();
    this.#backgroundSync = new BackgroundSync(() => syncFileSystem(this.#program, dir), log);
    const content = new ContentStore(dir, this.#temporaryDir, this.#backgroundSync);
    const layers = new LayerStore({
      dir,
      temporaryDir: this.#temporaryDir,
      program: this.#program,
      layerBytesMax: options.layerBytesMax ?? defaultLayerBytesMax,
      // Add a slot for each download, because unpacking a slow one mostly waits and would block other layers.
      unpackingMax: () => availableParallelism() + downloadsMax(),
      backgroundSync: this.#backgroundSync,
      faults,
    });
    const catalog = new Catalog(new ImageRecords(dir, this.#temporaryDir, log), content, layers, log);
    this.#storage = { content, layers, catalog, nowMs: () => clock.nowMs() };
    this.#garbage = new Garbage(this.#storage);
    this.outbound = options.outbound ?? new Outbound();
    this.#context = {
      storage: this.#storage,
      options: registry,
      outbound: this.outbound,
      downloads: new Limiter(downloadsMax),
      arrivals: new SharedWork('download', faults),
      uploads: new Limiter(() => registry.uploadsMax ?? defaultUploadsMax),
      log,
    };
    this.#pulls = new ClusterPulls({
      context: this.#context,
      garbage: this.#garbage,
      faults,
      pulled: (id, name) => this.#emit('pull', id, name),
    });
  }

  async start(): Promise<void> {
    const { content, layers, catalog } = this.#storage;
    // The directory is private, because images may contain set-user-ID programs that only containers may run.
    // Containers need no access to it, because root mounts the layers.
    makeFolderSync(this.#options.dir);
    mkdirSync(this.#temporaryDir, { recursive: true, mode: 0o700 });
    mkdirSync(this.#emptyDir, { recursive: true, mode: 0o755 });
    for (const item of await readdir(this.#temporaryDir, { withFileTypes: true })) {
      const path = join(this.#temporaryDir, item.name);
      if (item.isDirectory()) await removeTree(this.#program, path);
      else await rm(path, { force: true });
    }
    await content.start();
    await layers.start();
    await catalog.start();
    await this.#garbage.collect([...content.digests(), ...layers.diffIds()]);
  }

  async close(): Promise<void> {
    this.#pulls.close();
    await this.outbound.close();
    await this.#backgroundSync.close();
  }

  list(): readonly Image[] {
    return this.#storage.catalog.list();
  }

  find(reference: string, platform?: Platform): Image | undefined {
    const { catalog } = this.#storage;
    const found = catalog.find(reference);
    if (found === undefined || platform === undefined || fitsPlatform(found, platform)) return found;
    const name = catalog.nameOf(reference);
    const others = name === undefined ? [] : catalog.furtherImages(name).map((id) => this.#imageOf(id));
    return others.find((image) => fitsPlatform(image, platform)) ?? found;
  }

  furtherPlatforms(): ReadonlySet<ImageId> {
    return this.#storage.catalog.allFurtherImages();
  }

  async load(archive: Readable, progress: (line: Progress) => void, platform?: Platform): Promise<Image[]> {
    return this.#garbage.withLease(async (lease) => {
      const loaded = await loadArchive(this.#storage, lease, archive as AsyncIterable<Buffer>, {
        progress,
        platform,
      });
      const images: Image[] = [];
      for (const { id, references } of loaded) {
        const names = references.map((reference) => familiarString(reference));
        for (const name of names) progress({ stream: `Loaded image: ${name}\n` });
        if (names.length === 0) progress({ stream: `Loaded image ID: ${id}\n` });
        this.#emit('load', id, names[0] ?? id);
        images.push(this.#imageOf(id));
      }
      return images;
    });
  }

  async pull(text: string, options: PullOptions): Promise<Image> {
    const { catalog } = this.#storage;
    const { platform, forTask = false, progress } = options;
    const present = this.find(text);
    // A task may name its image by id.
    if (forTask && present !== undefined && catalog.nameOf(text) === undefined) return present;
    const reference = withDefaultTag(parseReference(text));
    if (
      reference.digest !== undefined &&
      present &&
      (platform === undefined || fitsPlatform(present, platform))
    ) {
      // A digest is immutable, so there is no need to ask the registry.
      if (present.isFetchedForTask && !forTask && !options.forDeploy) await catalog.markWanted(present.id);
      progress?.({ status: `Digest: ${reference.digest}` });
      progress?.({ status: `Status: Image is up to date for ${familiarString(reference)}` });
      return this.#imageOf(present.id);
    }
    return this.#imageOf(await this.#pulls.pull(reference, options));
  }

  async push(
    text: string,
    options: { auth?: RegistryAuth; progress?: (line: Progress) => void; signal?: AbortSignal },
  ): Promise<void> {
    const { auth, progress = () => undefined, signal } = options;
    const reference = parseReference(text);
    if (reference.digest !== undefined) {
      throw new EnxameError('invalid-argument', 'cannot push a digest reference');
    }
    const tags = this.#storage.catalog.tagsOf(text).map(({ name }) => name.reference);
    if (tags.length === 0) {
      throw new EnxameError(
        'not-found',
        `An image does not exist locally with the tag: ${familiarName(reference)}`,
      );
    }
    progress({ status: `The push refers to repository [${repositoryOf(reference)}]` });
    for (const tagged of tags) {
      await this.#garbage.withLease(async (lease) => {
        const request = { reference: tagged, auth, progress, signal };
        const { id, digest, size } = await pushImage(this.#context, request, lease);
        const Tag = tagged.tag ?? 'latest';
        progress({ status: `${Tag}: digest: ${digest} size: ${size}` });
        progress({ progressDetail: {}, aux: { Tag, Digest: digest, Size: size } });
        this.#emit('push', id, familiarString(tagged));
      });
    }
  }

  checkLogin(request: LoginRequest): Promise<string> {
    return checkLogin(this.#context, request);
  }

  repository(
    reference: string,
    options: Omit<RepositoryRequest, 'reference'>,
  ): Promise<ContentSource & ContentTarget> {
    return openRepository(this.#context, { reference: parseReference(reference), ...options });
  }

  readRepository<Found>(
    reference: string,
    options: Omit<RepositoryRequest, 'reference' | 'writes'>,
    read: (source: ContentSource) => Promise<Found>,
  ): Promise<Found> {
    return readRepository(this.#context, { reference: parseReference(reference), ...options }, read);
  }

  remoteTags(repository: string, options: { auth?: RegistryAuth; signal?: AbortSignal }): Promise<string[]> {
    return tagsOfRepository(this.#context, { reference: parseReference(repository), ...options });
  }

  search(request: SearchRequest): Promise<SearchResult[]> {
    return searchRegistry(this.#context, request);
  }

  async save(names: readonly string[], { keepsDigests = false } = {}): Promise<Readable> {
    const images = (keepsDigests ? selectNamed : selectSaved)(this.#storage, names);
    const lease = this.#garbage.lease();
    const bytes = saveArchive(this.#storage, lease, images);
    const stream = Readable.from(bytes, { objectMode: false, highWaterMark: 1024 * 1024 });
    stream.once('close', () => {
      this.#garbage
        .collect(lease.release())
        .catch((error: unknown) => this.#options.log?.('cannot remove unused image data', error));
    });
    for (const { id } of images) this.#emit('save', id, id);
    return stream;
  }

  describeRemote(text: string, auth?: RegistryAuth, cluster?: ClusterImages): Promise<RemoteDescription> {
    return this.#pulls.describe(text, auth, cluster);
  }

  async rootLayers(id: ImageId): Promise<string[]> {
    const { catalog, layers } = this.#storage;
    const image = catalog.get(id);
    if (image === undefined) throw new EnxameError('not-found', `No such image: ${id}`);
    const lease = this.#garbage.lease();
    try {
      for (const layer of image.layers) await unpackLayer(this.#storage, lease, layer);
    } finally {
      lease.release();
    }
    const topmostFirst = image.layers.map(({ diffId }) => layers.path(diffId)).toReversed();
    // An image without layers still needs a root, so that containers can be created from it and inspected.
    if (topmostFirst.length === 0) return [this.#emptyDir];
    // overlayfs rejects duplicate layers. Keeping only the topmost occurrence gives the same result.
    return [...new Set(topmostFirst)];
  }

  async tag(source: string, target: string, { forDeploy = false } = {}): Promise<void> {
    const image = this.find(source);
    if (image === undefined) throw new EnxameError('not-found', `No such image: ${source}`);
    // If the source names an index, the new tag refers to the whole index too.
    const { catalog } = this.#storage;
    const name = catalog.nameOf(source);
    const index = name?.imageId === image.id ? catalog.ownIndexOf(name) : undefined;
    await this.#give(target, image.id, index?.digest ?? image.manifestDigest, forDeploy);
  }

  async markDeployCopy(id: ImageId): Promise<void> {
    const { catalog } = this.#storage;
    await catalog.changeNames(({ digests }) => {
      if (catalog.recordOf(id)?.fetchedForTask !== true) return;
      for (const [text, name] of namesOf(id, digests))
        if (name.origin === 'local') digests[text] = { ...name, source: 'deploy' };
    });
  }

  async tagIndex(target: string, index: StoredIndex): Promise<void> {
    const { catalog, nowMs } = this.#storage;
    const { digest, mediaType, image, others } = index;
    const manifest = { ...index.manifest, indexes: [{ digest, mediaType, others: [...others] }] };
    await catalog.add({ ...catalog.imageOf(image), manifest }, nowMs());
    await this.#give(target, image, digest);
    await this.#garbage.collect(await catalog.forgetIndexes(image));
  }

  async #give(target: string, id: ImageId, digest: Digest, forDeploy = false): Promise<void> {
    const { catalog } = this.#storage;
    const parsed = parseReference(target);
    if (parsed.digest !== undefined) {
      throw new EnxameError('invalid-argument', 'refusing to create a tag with a digest reference');
    }
    if (familiarName(parsed) === 'sha256') {
      throw new EnxameError(
        'invalid-argument',
        'refusing to create an ambiguous tag using digest algorithm as name',
      );
    }
    const reference = withDefaultTag(parsed);
    const namedAtMs = this.#options.clock.nowMs();
    const name = { imageId: id, digest, origin: 'local', source: 'user', namedAtMs } as const;
    await catalog.changeNames((names) => {
      const built = forDeploy ? catalog.recordOf(id) : undefined;
      addDigestName(names, [`${repositoryOf(reference)}@${digest}`, name], built);
      names.tags[canonicalString(reference)] = name;
    });
    await catalog.markWanted(id, { lastTaggedAtMs: namedAtMs });
    this.#emit('tag', id, familiarString(reference));
  }

  remove(text: string, options: RemovalOptions): Promise<RemovedLine[]> {
    const remover = { storage: this.#storage, garbage: this.#garbage, emit: this.#emit.bind(this) };
    return removeImage(remover, text, options);
  }

  readBlob(digest: Digest, from = 0): { stream: Readable; sizeBytes: number; mediaType: string } | undefined {
    const { catalog, content } = this.#storage;
    const sizeBytes = content.sizeOf(digest);
    const mediaType = catalog.mediaTypeOf(digest);
    if (sizeBytes === undefined || mediaType === undefined) return undefined;
    return { stream: content.stream(digest, from), sizeBytes, mediaType };
  }

  resolve(reference: string): { digest: Digest; origin: Origin; namedAtMs?: number } | undefined {
    return this.#storage.catalog.nameOf(reference);
  }

  heldTags(): Map<string, HeldTag> {
    return this.#storage.catalog.heldTags();
  }

  privateNamesOf(blob: Digest): string[] | undefined {
    return this.#storage.catalog.privateNamesOf(blob);
  }

  async importArchive(archive: Readable, options: ImportOptions): Promise<ImageId> {
    const { clock } = this.#options;
    const id = await importArchive(this, archive, { ...options, nowMs: () => clock.nowMs() });
    this.#emit('import', id, options.reference ?? id);
    return id;
  }

  work(): ImageWork {
    const lease = this.#garbage.lease();
    return new DiskImageWork({
      storage: this.#storage,
      lease,
      program: this.#program,
      temporaryDir: this.#temporaryDir,
      release: async () => void (await this.#garbage.collect(lease.release())),
    });
  }

  childrenOf(id: ImageId): ImageId[] {
    return this.#storage.catalog.childrenOf(id);
  }

  isBusy(id: ImageId): boolean {
    return this.#garbage.isLeased(id);
  }

  announceBuilt(id: ImageId): void {
    this.#emit('create', id, id);
  }

  watch(listener: (event: ImageEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #emit(type: ImageEvent['type'], id: string, name: string): void {
    const labels = this.#storage.catalog.get(id as ImageId)?.config.Labels ?? {};
    const event: ImageEvent = { type, id, name, labels, atMs: this.#options.clock.nowMs() };
    for (const listener of this.#listeners) listener(event);
  }

  #imageOf(id: ImageId): Image {
    const image = this.#storage.catalog.get(id);
    if (image === undefined)
      throw new EnxameError('not-found', `No such image: ${id}: it was removed during this operation`);
    return image;
  }
}

/**
 * This node's images and their names. Reads are served from memory, and a change takes effect only once it is on disk.
 */
import { EnxameError, type Digest, type ImageId } from '#libs/model';
import { parseImageConfig, type ImageConfig } from '../content/image-config.js';
import type { ContentStore } from '../content/content-store.js';
import { configBytesMax, manifestBytesMax } from '../content/manifest.js';
import { Limiter } from '#libs/concurrency';
import type { LayerStore } from '../layers/layer-store.js';
import type { HeldTag, Image } from '../contract.js';
import {
  canonicalString,
  familiarString,
  isDigest,
  parseReference,
  repositoryOf,
  tryReference,
  withDefaultTag,
  type Reference,
} from '../reference/reference.js';
import { isDeployBuild, namesOf, type NameEntry } from './deploy-builds.js';
import type {
  ImageRecord,
  ImageRecords,
  IndexRecord,
  ManifestRecord,
  NameRecord,
  Names,
} from './image-records.js';

interface Entry {
  record: ImageRecord;
  config: ImageConfig;
}

export interface NewImage {
  id: ImageId;
  config: ImageConfig;
  manifest: ManifestRecord;
  parent?: ImageId;
  buildKey?: string;
  /** Set for pulled images. If absent, the image is private if it is built on a private image. */
  isPrivate?: boolean | undefined;
  forTask?: boolean | undefined;
}

/** Returns all blobs that this node needs to run the image and serve it to peers. */
export function blobsOf(record: ImageRecord): Digest[] {
  return [
    record.id as string as Digest,
    ...record.manifests.flatMap((manifest) => [
      manifest.digest,
      ...manifest.layers.map(({ digest }) => digest),
      ...manifest.indexes.flatMap(({ digest, others = [] }) => [
        digest,
        ...others.map((each) => each.digest),
      ]),
    ]),
  ];
}

export class Catalog {
  readonly #entries = new Map<ImageId, Entry>();
  #names: Names = { tags: {}, digests: {} };
  readonly #changes = new Limiter(1);
  /** The cached result of `referenced`. Cleared when images change. */
  #needed: Set<string> | undefined;
  readonly #records: ImageRecords;
  readonly #content: ContentStore;
  readonly #layers: LayerStore;
  readonly #log: (message: string, error: unknown) => void;

  constructor(
    records: ImageRecords,
    content: ContentStore,
    layers: LayerStore,
    log: (message: string, error: unknown) => void,
  ) {
    this.#records = records;
    this.#content = content;
    this.#layers = layers;
    this.#log = log;
  }

  /**
   * Loads the catalog from disk. An image with a missing or damaged blob is dropped, because it can be pulled again.
   */
  async start(): Promise<void> {
    const { images, names } = await this.#records.readAll();
    for (const record of images) {
      try {
        await this.#checkBlobs(record);
        const bytes = await this.#content.read(record.id as string as Digest, configBytesMax);
        this.#entries.set(record.id, { record, config: parseImageConfig(bytes) });
      } catch (error) {
        this.#log(`image ${record.id} is incomplete and was removed`, error);
        await this.#records.removeImage(record.id);
      }
    }
    const known = ([, name]: [string, NameRecord]): boolean => this.#entries.has(name.imageId);
    this.#names = {
      tags: Object.fromEntries(Object.entries(names.tags).filter(known)),
      digests: Object.fromEntries(Object.entries(names.digests).filter(known)),
    };
  }

  async #checkBlobs(record: ImageRecord): Promise<void> {
    for (const { digest, layers, indexes } of record.manifests) {
      await this.#content.read(digest, manifestBytesMax);
      for (const index of indexes) await this.#content.read(index.digest, manifestBytesMax);
      for (const layer of layers) {
        if (this.#content.sizeOf(layer.digest) === layer.size) continue;
        throw new EnxameError('data-damaged', `the blob ${layer.digest} is missing or truncated`);
      }
    }
  }

  /** Every blob and diff id that some image needs. */
  referenced(): ReadonlySet<string> {
    if (this.#needed !== undefined) return this.#needed;
    const all = new Set<string>();
    for (const { record, config } of this.#entries.values()) {
      for (const digest of blobsOf(record)) all.add(digest);
      for (const diffId of config.diffIds) all.add(diffId);
    }
    this.#needed = all;
    return all;
  }

  mediaTypeOf(digest: Digest): string | undefined {
    for (const { record } of this.#entries.values()) {
      if ((record.id as string) === digest) return 'application/octet-stream';
      for (const manifest of record.manifests) {
        if (manifest.digest === digest) return manifest.mediaType;
        const indexed = manifest.indexes.flatMap((index) => [index, ...(index.others ?? [])]);
        const found = [...manifest.layers, ...indexed].find((blob) => blob.digest === digest);
        if (found !== undefined) return found.mediaType;
      }
    }
    return undefined;
  }

  list(): Image[] {
    const images = [...this.#entries.values()].map((entry) => this.#present(entry));
    return images.sort((a, b) => b.createdAtMs - a.createdAtMs || a.id.localeCompare(b.id));
  }

  get(id: ImageId): Image | undefined {
    const entry = this.#entries.get(id);
    return entry && this.#present(entry);
  }

  #present({ record, config }: Entry): Image {
    const [tags, digests] = [namesOf(record.id, this.#names.tags), namesOf(record.id, this.#names.digests)];
    // Sorted by full name, as in Docker, because many clients show only the first.
    const familiar = (names: NameEntry[]): string[] =>
      names
        .map(([text]) => text)
        .sort()
        .map((text) => familiarString(parseReference(text)));
    const manifest = record.manifests[0];
    if (manifest === undefined) throw new Error(`internal error: image ${record.id} has no manifest`);
    const parent = record.parent && this.#entries.get(record.parent);
    const addsLayer = parent && config.diffIds.length > parent.config.diffIds.length;
    return {
      id: record.id,
      manifestDigest: manifest.digest,
      tags: familiar(tags),
      repoDigests: familiar(digests),
      createdAtMs: config.createdAtMs,
      architecture: config.architecture,
      ...(config.variant === undefined ? {} : { variant: config.variant }),
      os: config.os,
      author: config.author ?? '',
      dockerVersion: config.dockerVersion ?? '',
      ...(parent ? { parent: parent.record.id } : {}),
      ...(addsLayer && record.buildKey === undefined ? { isCommitted: true } : {}),
      lastTaggedAtMs: record.lastTaggedAtMs ?? 0,
      ...(record.fetchedForTask ? { isFetchedForTask: true } : {}),
      ...(isDeployBuild(record, digests, tags) ? { isDeployBuild: true } : {}),
      sizeBytes: config.diffIds.reduce((sum, diffId) => sum + this.#layers.sizeOf(diffId), 0),
      layers: manifest.layers.map((layer, i) => ({
        digest: layer.digest,
        diffId: config.diffIds[i] ?? layer.digest,
        sizeBytes: this.#layers.sizeOf(config.diffIds[i] ?? layer.digest),
        blobBytes: layer.size,
        mediaType: layer.mediaType,
      })),
      config: config.config,
      history: config.history,
    };
  }

  /** Tries a full ID, then a name, then a unique ID prefix, in the same order as Docker. */
  find(text: string): Image | undefined {
    const whole = this.#entries.get((isDigest(text) ? text : `sha256:${text}`) as string as ImageId);
    if (whole !== undefined) return this.#present(whole);
    const name = this.nameOf(text);
    const named = name && this.#entries.get(name.imageId);
    if (named !== undefined) return this.#present(named);
    const start = text.startsWith('sha256:') ? text : `sha256:${text}`;
    if (!/^sha256:[a-f0-9]{2,64}$/.test(start)) return undefined;
    const matches = [...this.#entries.values()].filter(({ record }) => record.id.startsWith(start));
    const only = matches[0];
    return matches.length === 1 && only !== undefined ? this.#present(only) : undefined;
  }

  /** Record of a name; undefined for ids and invalid references. */
  nameOf(text: string): NameRecord | undefined {
    const parsed = tryReference(text);
    if (parsed === undefined) return undefined;
    const reference = withDefaultTag(parsed);
    if (reference.digest === undefined) return own(this.#names.tags, canonicalString(reference));
    // Docker ignores the tag if there is also a digest.
    return own(this.#names.digests, `${repositoryOf(reference)}@${reference.digest}`);
  }

  heldTag(text: string): HeldTag | undefined {
    const name = this.nameOf(text);
    return name && this.#held(name);
  }

  heldTags(): Map<string, HeldTag> {
    const tags = new Map<string, HeldTag>();
    for (const [canonical, name] of Object.entries(this.#names.tags)) {
      const held = this.#held(name);
      if (held !== undefined) tags.set(familiarString(parseReference(canonical)), held);
    }
    return tags;
  }

  #held(name: NameRecord): HeldTag | undefined {
    const { imageId, digest, origin } = name;
    const entry = this.#entries.get(imageId);
    if (entry === undefined) return undefined;
    const { record, config } = entry;
    return {
      digest,
      imageId,
      source: name.source === 'deploy' ? 'user' : (name.source ?? (origin === 'local' ? 'user' : 'registry')),
      namedAtMs: name.namedAtMs ?? Math.max(record.lastTaggedAtMs ?? 0, config.createdAtMs),
      architecture: this.furtherImages(name).length > 0 ? '' : config.architecture,
    };
  }

  /** See `ImageStore.privateNamesOf`. */
  privateNamesOf(blob: Digest): string[] | undefined {
    const owners = [...this.#entries.values()].filter(({ record }) => blobsOf(record).includes(blob));
    if (owners.length === 0 || !owners.every(({ record }) => this.#isPrivate(record))) return undefined;
    return owners.flatMap((entry) => {
      const { id, tags, repoDigests } = this.#present(entry);
      return [id, ...tags, ...repoDigests, ...entry.record.manifests.map(({ digest }) => digest)];
    });
  }

  /**
   * Whether the image is private. If its record does not say, assume that it was pulled with credentials
   * if all its names came from a registry.
   */
  #isPrivate({ id, isPrivate }: ImageRecord): boolean {
    if (isPrivate !== undefined) return isPrivate;
    const names = this.#namesOf(id);
    return names.length > 0 && names.every(({ origin }) => origin === 'registry');
  }

  #isOnPrivateBase({ diffIds }: ImageConfig): boolean {
    return [...this.#entries.values()].some(
      ({ record, config: base }) =>
        record.isPrivate === true &&
        base.diffIds.length > 0 &&
        base.diffIds.every((id, at) => id === diffIds[at]),
    );
  }

  /** Returns the tag that `text` names, or all tags of the repository if it names none. */
  tagsOf(text: string): { imageId: ImageId; name: { reference: Reference; digest: Digest } }[] {
    const wanted = tryReference(text);
    if (wanted === undefined || wanted.digest !== undefined) return [];
    const repository = repositoryOf(wanted);
    return Object.entries(this.#names.tags)
      .map(([canonical, name]) => ({ reference: parseReference(canonical), name }))
      .filter(
        ({ reference }) =>
          repositoryOf(reference) === repository && (wanted.tag ?? reference.tag) === reference.tag,
      )
      .map(({ reference, name: { imageId, digest } }) => ({ imageId, name: { reference, digest } }));
  }

  /** Paths of other repositories of the same registry that are known to hold a blob. */
  repositoriesWith(blob: Digest, besides: Reference): string[] {
    const paths = new Set<string>();
    for (const [canonical, { imageId, origin }] of Object.entries(this.#names.digests)) {
      if (origin !== 'registry') continue;
      const { domain, path } = parseReference(canonical);
      const record = this.#entries.get(imageId)?.record;
      if (domain !== besides.domain || path === besides.path || record === undefined) continue;
      if (blobsOf(record).includes(blob)) paths.add(path);
    }
    return [...paths].sort();
  }

  imageOf(id: ImageId): { id: ImageId; config: ImageConfig } {
    const entry = this.#entries.get(id);
    if (entry === undefined) throw new EnxameError('not-found', `No such image: ${id}`);
    return { id, config: entry.config };
  }

  diffIdsOf(id: ImageId): Digest[] | undefined {
    return this.#entries.get(id)?.config.diffIds;
  }

  recordOf(id: ImageId): ImageRecord | undefined {
    return this.#entries.get(id)?.record;
  }

  /** Returns the index that a name refers to, if this node has all of its content. */
  ownIndexOf({ imageId, digest }: Pick<NameRecord, 'imageId' | 'digest'>): Required<IndexRecord> | undefined {
    const manifests = this.#entries.get(imageId)?.record.manifests ?? [];
    const index = manifests.flatMap(({ indexes }) => indexes).find((each) => each.digest === digest);
    return index?.others === undefined ? undefined : { ...index, others: index.others };
  }

  /**
   * Removes an image's locally built indexes that no tag refers to any more, because each build of the same image may
   * add one. Returns their blobs.
   */
  async forgetIndexes(id: ImageId): Promise<string[]> {
    return this.#changes.run(async () => {
      const entry = this.#entries.get(id);
      if (entry === undefined) return [];
      const tagged = new Set(Object.values(this.#names.tags).map(({ digest }) => digest));
      const isOld = ({ digest, others }: IndexRecord): boolean => others !== undefined && !tagged.has(digest);
      const old = entry.record.manifests.flatMap(({ indexes }) => indexes.filter(isOld));
      if (old.length === 0) return [];
      const manifests = entry.record.manifests.map((manifest) => ({
        ...manifest,
        indexes: manifest.indexes.filter((index) => !isOld(index)),
      }));
      const names = this.#copyNames();
      const digests = new Set(old.map(({ digest }) => digest));
      names.digests = Object.fromEntries(
        Object.entries(names.digests).filter(([, name]) => !digests.has(name.digest)),
      );
      const record = { ...entry.record, manifests };
      await this.#records.writeNames(names);
      await this.#records.writeImage(record);
      this.#names = names;
      this.#entries.set(id, { ...entry, record });
      this.#needed = undefined;
      return old.flatMap(({ digest, others = [] }) => [digest, ...others.map((blob) => blob.digest)]);
    });
  }

  /** Returns the images for other platforms in the name's index. */
  furtherImages(name: NameRecord): ImageId[] {
    const blobs = (this.ownIndexOf(name)?.others ?? []).map((blob) => blob.digest as string as ImageId);
    return blobs.filter((id) => id !== name.imageId && this.#entries.has(id));
  }

  allFurtherImages(): Set<ImageId> {
    return new Set(Object.values(this.#names.tags).flatMap((name) => this.furtherImages(name)));
  }

  /** The cached result of a build step: made from `parent` (undefined: FROM scratch) by the step that the key names. */
  findBuilt(parent: ImageId | undefined, buildKey: string): ImageId | undefined {
    const found = [...this.#entries.values()].filter(
      ({ record }) => record.parent === parent && record.buildKey === buildKey,
    );
    // A step that was built again has several results. Use the newest: inputs that the key does not cover, such as
    // downloads, may have changed.
    return found.sort((a, b) => b.record.addedAtMs - a.record.addedAtMs)[0]?.record.id;
  }

  childrenOf(id: ImageId): ImageId[] {
    return [...this.#entries.values()]
      .filter(({ record }) => record.parent === id)
      .map(({ record }) => record.id);
  }

  hasName(id: ImageId): boolean {
    return this.#namesOf(id).length > 0;
  }

  #namesOf(id: ImageId): NameRecord[] {
    const names = [...Object.values(this.#names.tags), ...Object.values(this.#names.digests)];
    return names.filter(({ imageId }) => imageId === id);
  }

  /** Makes an image visible under its names, atomically for readers; its blobs and layers are stored already. */
  async add(image: NewImage, nowMs: number, changeNames?: (names: Names) => void): Promise<void> {
    await this.#changes.run(async () => {
      const before = this.#entries.get(image.id)?.record;
      const manifests = mergeManifest(before?.manifests ?? [], image.manifest);
      const parent = before?.parent ?? image.parent;
      const buildKey = before?.buildKey ?? image.buildKey;
      const isForTask = image.forTask === true && (before === undefined || before.fetchedForTask === true);
      // An image that is already public here stays public, even if it is pulled again with credentials.
      const isPrivate = before?.isPrivate ?? image.isPrivate ?? this.#isOnPrivateBase(image.config);
      const record: ImageRecord = {
        id: image.id,
        addedAtMs: before?.addedAtMs ?? nowMs,
        ...(parent === undefined ? {} : { parent }),
        ...(buildKey === undefined ? {} : { buildKey }),
        ...(before?.lastTaggedAtMs === undefined ? {} : { lastTaggedAtMs: before.lastTaggedAtMs }),
        ...(isForTask ? { fetchedForTask: true } : {}),
        isPrivate,
        manifests,
      };
      await this.#records.writeImage(record);
      const names = this.#copyNames();
      changeNames?.(names);
      if (changeNames !== undefined) await this.#records.writeNames(names);
      this.#entries.set(image.id, { record, config: image.config });
      this.#needed = undefined;
      this.#names = names;
    });
  }

  /** Clears `fetchedForTask`, because a user has pulled or tagged the image. `tagged` records the time of tagging. */
  async markWanted(id: ImageId, tagged: Pick<ImageRecord, 'lastTaggedAtMs'> = {}): Promise<void> {
    await this.#changes.run(async () => {
      const entry = this.#entries.get(id);
      if (entry === undefined) return;
      const { fetchedForTask: _noLonger, ...kept } = entry.record;
      const record = { ...kept, ...tagged };
      await this.#records.writeImage(record);
      this.#entries.set(id, { ...entry, record });
    });
  }

  /** Applies `change` to a copy of the names. The copy takes effect once it is on disk. */
  async changeNames(change: (names: Names) => void): Promise<void> {
    await this.#changes.run(async () => {
      const names = this.#copyNames();
      change(names);
      await this.#records.writeNames(names);
      this.#names = names;
    });
  }

  #copyNames(): Names {
    return { tags: { ...this.#names.tags }, digests: { ...this.#names.digests } };
  }

  /**
   * Removes an image from the catalog, unless it has been named meanwhile. Returns its blobs and diff IDs, or undefined
   * if it was not removed.
   */
  async drop(id: ImageId): Promise<string[] | undefined> {
    return this.#changes.run(async () => {
      const entry = this.#entries.get(id);
      if (entry === undefined || this.hasName(id)) return undefined;
      await this.#records.removeImage(id);
      this.#entries.delete(id);
      this.#needed = undefined;
      return [...blobsOf(entry.record), ...entry.config.diffIds];
    });
  }
}

/** Ignores inherited properties, because names are user input, such as `constructor`. */
function own(names: Record<string, NameRecord>, key: string): NameRecord | undefined {
  return Object.hasOwn(names, key) ? names[key] : undefined;
}

function mergeManifest(manifests: readonly ManifestRecord[], added: ManifestRecord): ManifestRecord[] {
  const same = manifests.find(({ digest }) => digest === added.digest);
  if (same === undefined) return [...manifests, added];
  const indexes = [...same.indexes];
  for (const index of added.indexes) {
    if (!indexes.some(({ digest }) => digest === index.digest)) indexes.push(index);
  }
  return manifests.map((manifest) => (manifest === same ? { ...same, indexes } : manifest));
}

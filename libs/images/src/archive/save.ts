/**
 * `docker save`: writes an archive that is both a docker-archive and an OCI layout, as Docker does since version 25.
 * Blobs are written as stored, so that the manifest digest, the layers' compression and the name's digest survive
 * `docker load`.
 */
import { EnxameError, type Digest, type ImageId } from '#libs/model';
import { blobName, hexOf } from '../content/digest.js';
import type { Lease } from '../content/leases.js';
import { mediaTypes } from '../content/manifest.js';
import {
  familiarName,
  familiarString,
  parseReference,
  withDefaultTag,
  type Reference,
} from '../reference/reference.js';
import type { ImageStorage } from '../store/finish-image.js';
import type { ImageRecord, ManifestRecord } from '../store/image-records.js';
import { tarEnd, tarFile, tarHeader, tarPadding } from './tar-writer.js';
import type { ContentDescriptor } from '../content/external-content.js';

export interface SavedName {
  reference: Reference;
  /** The digest of the manifest that the name refers to, or of an index that contains it. */
  digest: Digest;
}

export interface SavedImage {
  id: ImageId;
  record: ImageRecord;
  names: SavedName[];
}

/**
 * Selects the images and names of a `docker save`. A bare repository means all of its tags; an id or a digest
 * means the image without a name.
 */
export function selectSaved(storage: ImageStorage, names: readonly string[]): SavedImage[] {
  const { catalog } = storage;
  const chosen = new Map<ImageId, SavedImage>();
  for (const name of names) {
    const image = catalog.find(name);
    const tagged = catalog.tagsOf(name);
    if (image === undefined && tagged.length === 0) {
      throw new EnxameError('not-found', `No such image: ${name}`);
    }
    const wanted =
      tagged.length > 0 ? tagged : image === undefined ? [] : [{ imageId: image.id, name: undefined }];
    for (const { imageId, name: saved } of wanted) {
      const record = catalog.recordOf(imageId);
      if (record === undefined) throw new EnxameError('not-found', `No such image: ${name}`);
      const entry = chosen.get(imageId) ?? { id: imageId, record, names: [] };
      chosen.set(imageId, entry);
      if (saved === undefined) continue;
      const text = familiarString(saved.reference);
      if (!entry.names.some(({ reference }) => familiarString(reference) === text)) entry.names.push(saved);
    }
  }
  return [...chosen.values()];
}

/**
 * Selects images for a backup. Unlike `selectSaved`, it keeps the digest of a name that is pinned to one. If tags point
 * to that digest, the image is saved under those tags.
 */
export function selectNamed(storage: ImageStorage, names: readonly string[]): SavedImage[] {
  const { catalog } = storage;
  return names.flatMap((text) => {
    const name = catalog.nameOf(text);
    const record = name && catalog.recordOf(name.imageId);
    if (name === undefined || record === undefined) return selectSaved(storage, [text]);
    const { digest } = name;
    const reference = withDefaultTag(parseReference(text));
    const tags =
      reference.digest === undefined ? [] : catalog.tagsOf(text.split('@')[0]!).map((tag) => tag.name);
    const same = tags.filter((tag) => tag.digest === digest);
    return { id: record.id, record, names: same.length > 0 ? same : [{ reference, digest }] };
  });
}

/**
 * Returns the manifest with this digest, or one under an index with this digest, or else the image's first manifest.
 */
export function manifestFor(record: ImageRecord, digest: Digest | undefined): ManifestRecord {
  const found =
    record.manifests.find((manifest) => manifest.digest === digest) ??
    record.manifests.find(({ indexes }) => indexes.some((index) => index.digest === digest)) ??
    record.manifests[0];
  if (found === undefined) throw new Error(`internal error: image ${record.id} has no manifest`);
  return found;
}

class Archive {
  /** The blobs and their modification times in the archive. A configuration gets the image's creation time. */
  readonly #blobs = new Map<Digest, number>();
  readonly #descriptors: ContentDescriptor[] = [];
  readonly #documents: object[] = [];
  readonly #repositories: Record<string, Record<string, string>> = {};
  readonly #storage: ImageStorage;

  /** The images in the archive. A parent is recorded only if it is among them. */
  readonly #ids: ReadonlySet<ImageId>;

  constructor(storage: ImageStorage, images: readonly SavedImage[]) {
    this.#storage = storage;
    this.#ids = new Set(images.map(({ id }) => id));
  }

  add({ id, record, names }: SavedImage): void {
    const first = manifestFor(record, names[0]?.digest);
    for (const { digest, reference } of names) {
      this.#addDescriptor(record, digest, {
        'io.containerd.image.name': `${reference.domain}/${reference.path}:${reference.tag ?? 'latest'}`,
        'org.opencontainers.image.ref.name': reference.tag ?? 'latest',
      });
    }
    if (names.length === 0) this.#addDescriptor(record, first.digest);
    const config = id as string as Digest;
    this.#blobs.set(config, Math.floor(this.#storage.catalog.imageOf(id).config.createdAtMs / 1000));
    const tags = names.map(({ reference }) => familiarString(reference));
    this.#documents.push({
      Config: blobName(config),
      RepoTags: tags.length === 0 ? null : tags,
      Layers: first.layers.map(({ digest }) => blobName(digest)),
      ...(record.parent !== undefined && this.#ids.has(record.parent) ? { Parent: record.parent } : {}),
    });
    const top = first.layers.at(-1);
    if (top === undefined) return;
    for (const { reference } of names) {
      const repository = (this.#repositories[familiarName(reference)] ??= {});
      repository[reference.tag ?? 'latest'] = hexOf(top.digest);
    }
  }

  #addDescriptor(record: ImageRecord, digest: Digest, annotations?: Record<string, string>): void {
    const manifest = manifestFor(record, digest);
    this.#blobs.set(manifest.digest, 0);
    for (const layer of manifest.layers) this.#blobs.set(layer.digest, 0);
    const index = manifest.indexes.find((candidate) => candidate.digest === digest);
    for (const { digest: below, others = [] } of index === undefined ? [] : manifest.indexes)
      for (const blob of [below, ...others.map((each) => each.digest)]) this.#blobs.set(blob, 0);
    const { digest: top, mediaType } = index ?? manifest;
    const size = this.#storage.content.sizeOf(top) ?? 0;
    this.#descriptors.push({ mediaType, digest: top, size, ...(annotations ? { annotations } : {}) });
  }

  hold(lease: Lease): void {
    for (const digest of this.#blobs.keys()) lease.hold(digest);
  }

  async *write(): AsyncGenerator<Buffer> {
    for (const name of ['blobs/', 'blobs/sha256/'])
      yield tarHeader({ name, type: 'folder', mode: 0o755, sizeBytes: 0 });
    for (const digest of [...this.#blobs.keys()].sort()) yield* this.#blob(digest);
    const json = (name: string, document: unknown): Buffer =>
      tarFile(name, Buffer.from(JSON.stringify(document)));
    yield json('index.json', {
      schemaVersion: 2,
      mediaType: mediaTypes.ociIndex,
      manifests: this.#descriptors,
    });
    yield json('manifest.json', this.#documents);
    yield json('oci-layout', { imageLayoutVersion: '1.0.0' });
    if (Object.keys(this.#repositories).length > 0) yield json('repositories', this.#repositories);
    yield tarEnd;
  }

  async *#blob(digest: Digest): AsyncGenerator<Buffer> {
    const { content } = this.#storage;
    const sizeBytes = content.sizeOf(digest);
    if (sizeBytes === undefined)
      throw new EnxameError('not-found', `cannot save the image: blob ${digest} is missing on this node`);
    yield tarHeader({ name: blobName(digest), sizeBytes, mtimeSeconds: this.#blobs.get(digest) ?? 0 });
    let length = 0;
    for await (const chunk of content.stream(digest) as AsyncIterable<Buffer>) {
      length += chunk.length;
      yield chunk;
    }
    if (length !== sizeBytes) {
      throw new EnxameError('data-damaged', `the stored blob ${content.path(digest)} is truncated`);
    }
    yield tarPadding(sizeBytes);
  }
}

/** Adds the images' blobs to `lease` immediately. The blobs are read lazily, as the archive is consumed. */
export function saveArchive(
  storage: ImageStorage,
  lease: Lease,
  images: readonly SavedImage[],
): AsyncGenerator<Buffer> {
  const archive = new Archive(storage, images);
  for (const image of images) archive.add(image);
  archive.hold(lease);
  return archive.write();
}

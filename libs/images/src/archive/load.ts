/**
 * `docker load`: reads an OCI layout or a docker-archive (before Docker 1.10, before 25, or later), compressed or not.
 */
import { isEnxameError, type Digest, type ImageId } from '#libs/model';
import type { ContentStore } from '../content/content-store.js';
import { blobName, digestOf } from '../content/digest.js';
import type { ImageConfig } from '../content/image-config.js';
import type { Lease } from '../content/leases.js';
import {
  composeManifest,
  configBytesMax,
  manifestBytesMax,
  mediaTypes,
  parseManifest,
  type Descriptor,
  type Manifest,
} from '../content/manifest.js';
import {
  choosePlatform,
  fitsPlatform,
  hostPlatform,
  platformText,
  type Platform,
} from '../content/platform.js';
import type { Progress } from '../contract.js';
import {
  canonicalString,
  familiarString,
  parseReference,
  withDefaultTag,
  type Reference,
} from '../reference/reference.js';
import {
  checkParts,
  publish,
  unpackLayer,
  type ImageParts,
  type ImageStorage,
} from '../store/finish-image.js';
import { ArchiveFiles, invalid } from './archive-files.js';
import { hasOldImages, readOldImages } from './old-images.js';
import { fieldsIn, parseJson } from '../content/json.js';

const indexDepthMax = 4;

interface FoundImage extends ImageParts {
  references: Reference[];
  /** The digest that the names refer to: that of the index containing the image, or else of its manifest. */
  topDigest: Digest;
}

/** Reads one manifest from the archive and stores its blobs. */
async function readImage(
  files: ArchiveFiles,
  descriptor: Descriptor,
  indexes: { digest: Digest; mediaType: string }[],
): Promise<{ parts: ImageParts; manifest: Manifest } | undefined> {
  const bytes = await files.read(blobName(descriptor.digest), manifestBytesMax);
  const manifest = parseManifest(bytes, descriptor.mediaType);
  if (manifest.kind === 'index') {
    if (indexes.length >= indexDepthMax) throw invalid('its image indexes are nested too deeply');
    const candidates = manifest.manifests.filter(({ digest }) => files.has(blobName(digest)));
    const chosen = choosePlatform(candidates, files.platform) ?? onlyUnmarked(candidates);
    if (chosen === undefined) return undefined;
    await files.keep(blobName(descriptor.digest));
    return readImage(files, chosen, [
      ...indexes,
      { digest: descriptor.digest, mediaType: manifest.mediaType },
    ]);
  }
  await files.keep(blobName(descriptor.digest));
  const configBytes = await files.read(blobName(manifest.config.digest), configBytesMax);
  await files.keep(blobName(manifest.config.digest));
  for (const layer of manifest.layers) {
    const kept = await files.keep(blobName(layer.digest));
    if (kept.size !== layer.size)
      throw invalid(`the layer ${layer.digest} has ${kept.size} bytes, but its manifest says ${layer.size}`);
  }
  const layers = manifest.layers.map(({ digest, size, mediaType }) => ({ digest, size, mediaType }));
  return {
    parts: {
      configDigest: manifest.config.digest,
      configBytes,
      manifest: { digest: descriptor.digest, mediaType: manifest.mediaType, layers, indexes },
    },
    manifest,
  };
}

/** Returns the only manifest without a platform, if there is exactly one. umoci and skopeo write such indexes. */
function onlyUnmarked(candidates: Descriptor[]): Descriptor | undefined {
  const unmarked = candidates.filter(({ platform }) => platform === undefined);
  return unmarked.length === 1 ? unmarked[0] : undefined;
}

async function readIndexFile(files: ArchiveFiles): Promise<Descriptor[]> {
  if (!files.has('index.json')) return [];
  const index = parseManifest(await files.read('index.json', manifestBytesMax), mediaTypes.ociIndex);
  if (index.kind !== 'index') throw invalid('index.json is not an image index');
  return index.manifests;
}

/** Returns the image name from a descriptor's annotations. A bare tag does not count as a name. */
function annotatedReferences({ annotations }: Descriptor): Reference[] {
  const name =
    annotations['io.containerd.image.name'] ??
    (/[:/]/.test(annotations['org.opencontainers.image.ref.name'] ?? '')
      ? annotations['org.opencontainers.image.ref.name']
      : undefined);
  return name === undefined ? [] : [withDefaultTag(parseReference(name))];
}

async function readOciLayout(files: ArchiveFiles): Promise<FoundImage[]> {
  const found: FoundImage[] = [];
  const skippedDigests: string[] = [];
  for (const descriptor of await readIndexFile(files)) {
    if (descriptor.annotations['vnd.docker.reference.type'] !== undefined) continue;
    const image = await readImage(files, descriptor, []);
    if (image === undefined) {
      skippedDigests.push(descriptor.digest);
      continue;
    }
    found.push({ ...image.parts, references: annotatedReferences(descriptor), topDigest: descriptor.digest });
  }
  if (found.length === 0) {
    throw invalid(
      `it contains no image for ${platformText(files.platform)}${skippedDigests.length > 0 ? ` (its index.json lists: ${skippedDigests.join(', ')})` : ''}`,
    );
  }
  return found;
}

interface SavedImage {
  config: string;
  layers: string[];
  references: Reference[];
  parent?: Digest;
}

function readSavedManifest(bytes: Buffer): SavedImage[] {
  const list = parseJson(bytes, 'manifest.json');
  if (!Array.isArray(list) || list.length === 0) throw invalid('manifest.json must be a list of images');
  const isTexts = (value: unknown): value is string[] =>
    Array.isArray(value) && value.every((item) => typeof item === 'string');
  return list.map((item: unknown) => {
    const fields = fieldsIn(item);
    const { Config: config, RepoTags: tags, Parent: parent } = fields;
    // `Layers` may be null or absent for an image without layers.
    const layers = fields['Layers'] ?? [];
    if (typeof config !== 'string') throw invalid('manifest.json: Config must be a file name');
    if (!isTexts(layers)) throw invalid('manifest.json: Layers must be a list of file names');
    if (tags !== null && tags !== undefined && !isTexts(tags))
      throw invalid('manifest.json: RepoTags must be a list of image names');
    const references = (tags ?? []).map((tag) => withDefaultTag(parseReference(tag)));
    return {
      config,
      layers,
      references,
      parent: typeof parent === 'string' ? (parent as Digest) : undefined,
    };
  });
}

/**
 * Since Docker 25 the archive is also an OCI layout, whose manifests preserve the image's digests. Names of one image
 * can refer to different manifests (with different compression). A name that no manifest carries is assigned to the
 * first.
 */
async function findOciManifests(
  files: ArchiveFiles,
  configDigest: Digest,
  references: readonly Reference[],
): Promise<FoundImage[]> {
  const found: FoundImage[] = [];
  const left = new Map(references.map((reference) => [canonicalString(reference), reference]));
  for (const descriptor of await readIndexFile(files)) {
    if (!files.has(blobName(descriptor.digest))) continue;
    const image = await soundImage(files, descriptor);
    if (image?.manifest.config.digest !== configDigest) continue;
    const own = annotatedReferences(descriptor).filter((name) => left.delete(canonicalString(name)));
    const same = found.find(({ topDigest }) => topDigest === descriptor.digest);
    if (same === undefined) found.push({ ...image.parts, references: own, topDigest: descriptor.digest });
    else same.references.push(...own);
  }
  found[0]?.references.push(...left.values());
  return found.filter(({ references: names }, i) => i === 0 || names.length > 0);
}

/** Ignores an invalid OCI manifest: manifest.json alone is enough, as for Docker's own `load`. */
async function soundImage(files: ArchiveFiles, descriptor: Descriptor): ReturnType<typeof readImage> {
  try {
    return await readImage(files, descriptor, []);
  } catch (error) {
    if (isEnxameError(error) && error.code === 'invalid-argument') return undefined;
    throw error;
  }
}

/** Creates a manifest for an image that has none in its archive. */
async function composeImage(
  { files, content, lease }: LoadDependencies,
  image: { configBytes: Buffer; layers: readonly string[]; references: Reference[] },
): Promise<FoundImage> {
  const { configBytes } = image;
  const config = { digest: digestOf(configBytes), size: configBytes.length };
  await content.keep(configBytes, lease);
  const layers: { digest: Digest; size: number; mediaType: string }[] = [];
  for (const name of image.layers) {
    layers.push({ ...(await files.keep(name)), mediaType: await files.layerMediaType(name) });
  }
  const bytes = composeManifest(config, layers);
  // A generated manifest is subject to the same limits.
  parseManifest(bytes);
  const digest = await content.keep(bytes, lease);
  return {
    configDigest: config.digest,
    configBytes,
    manifest: { digest, mediaType: mediaTypes.ociManifest, layers, indexes: [] },
    references: image.references,
    topDigest: digest,
  };
}

async function readDockerArchive(parts: LoadDependencies): Promise<FoundImage[]> {
  const { files } = parts;
  const found: FoundImage[] = [];
  for (const saved of readSavedManifest(await files.read('manifest.json', manifestBytesMax))) {
    const configBytes = await files.read(saved.config, configBytesMax);
    const known = await findOciManifests(files, digestOf(configBytes), saved.references);
    const images = known.length > 0 ? known : [await composeImage(parts, { ...saved, configBytes })];
    found.push(...images.map((image) => ({ ...image, parent: saved.parent })));
  }
  return found;
}

interface LoadDependencies {
  files: ArchiveFiles;
  content: ContentStore;
  lease: Lease;
}

async function readImages(parts: LoadDependencies): Promise<FoundImage[]> {
  const { files } = parts;
  if (files.has('manifest.json')) return readDockerArchive(parts);
  if (files.has('index.json')) return readOciLayout(files);
  if (!hasOldImages(files)) throw invalid('it has neither a manifest.json nor an index.json');
  const found: FoundImage[] = [];
  for (const image of await readOldImages(files)) found.push(await composeImage(parts, image));
  return found;
}

/** Validates a parent that the archive claims. Requiring a strictly longer history rules out cycles. */
function isBuiltOn(image: ImageConfig, parent: ImageConfig): boolean {
  return (
    parent.history.length < image.history.length &&
    parent.diffIds.every((diffId, i) => image.diffIds[i] === diffId)
  );
}

/**
 * Reads an archive and stores its images. A damaged archive leaves nothing visible, because all its images are verified
 * and unpacked before any is named.
 */
export async function loadArchive(
  storage: ImageStorage,
  lease: Lease,
  archive: AsyncIterable<Buffer>,
  { progress, platform }: { progress: (line: Progress) => void; platform: Platform | undefined },
): Promise<{ id: ImageId; references: Reference[] }[]> {
  const files = new ArchiveFiles(storage.content, lease, platform ?? hostPlatform());
  await files.readAll(archive);
  const found = await readImages({ files, content: storage.content, lease });
  const images = found
    .map((image) => ({ image, config: checkParts(image) }))
    .filter(({ config }) => platform === undefined || fitsPlatform(config, platform));
  if (images.length === 0) throw invalid(`it contains no image for ${platformText(files.platform)}`);
  for (const { image, config } of images) {
    for (const [i, layer] of image.manifest.layers.entries()) {
      const diffId = config.diffIds[i] ?? layer.digest;
      const id = diffId.slice(7, 19);
      const isNew = !storage.layers.has(diffId);
      if (isNew) progress({ status: 'Loading layer', progressDetail: { current: 0, total: layer.size }, id });
      await unpackLayer(storage, lease, { digest: layer.digest, diffId });
      if (isNew)
        progress({ status: 'Loading layer', progressDetail: { current: layer.size, total: layer.size }, id });
    }
  }
  const loaded: { id: ImageId; references: Reference[] }[] = [];
  for (const { image, config } of images) {
    for (const name of image.references.map((reference) => familiarString(reference))) {
      const former = storage.catalog.find(name)?.id;
      if (former === undefined || former === String(image.configDigest)) continue;
      const stream = `The image ${name} already exists, renaming the old one with ID ${former} to empty string\n`;
      progress({ stream });
    }
    const names = { references: image.references, digest: image.topDigest, origin: 'local' as const };
    const parent = images.find((other) => other.image.configDigest === image.parent);
    const isParent = parent !== undefined && isBuiltOn(config, parent.config);
    const parts = { ...image, parent: isParent ? parent.image.configDigest : undefined };
    const id = await publish(storage, parts, config, names);
    loaded.push({ id, references: image.references });
  }
  return loaded;
}

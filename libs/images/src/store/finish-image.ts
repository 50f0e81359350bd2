/**
 * The last step of every pull or load: unpacks and verifies an image's layers, then makes it visible under its names.
 */
import { EnxameError, type Digest, type ImageId } from '#libs/model';
import type { ContentStore } from '../content/content-store.js';
import { parseImageConfig, type ImageConfig } from '../content/image-config.js';
import type { Lease } from '../content/leases.js';
import type { LayerStore } from '../layers/layer-store.js';
import { canonicalString, repositoryOf, type Reference } from '../reference/reference.js';
import type { Catalog } from './catalog.js';
import type { ManifestRecord, NameRecord } from './image-records.js';

export interface ImageStorage {
  content: ContentStore;
  layers: LayerStore;
  catalog: Catalog;
  nowMs: () => number;
}

export interface ImageParts {
  /** Digest of the config blob, which is stored. */
  configDigest: Digest;
  configBytes: Buffer;
  manifest: ManifestRecord;
  /** Digest of the config of the image that it was built on. */
  parent?: Digest | undefined;
  /** See `NewImage`. */
  isPrivate?: boolean;
  forTask?: boolean;
}

/** Reads the config and checks it against the manifest, before anything is unpacked. */
export function checkParts({ configBytes, manifest }: ImageParts): ImageConfig {
  const config = parseImageConfig(configBytes);
  if (config.os !== 'linux')
    throw new EnxameError(
      'invalid-argument',
      `image operating system "${config.os}" cannot be used on this platform`,
    );
  if (config.diffIds.length !== manifest.layers.length) {
    throw new EnxameError(
      'invalid-argument',
      `invalid image: its config lists ${config.diffIds.length} layers, but its manifest lists ${manifest.layers.length}`,
    );
  }
  return config;
}

export async function unpackLayer(
  { content, layers }: ImageStorage,
  lease: Lease,
  layer: { digest: Digest; diffId: Digest },
): Promise<void> {
  lease.hold(layer.diffId);
  await layers.ensure(layer.diffId, content.path(layer.digest));
}

/** Stores the image and points its names to it. The layers are unpacked already. */
export async function publish(
  { catalog, nowMs }: ImageStorage,
  parts: ImageParts,
  config: ImageConfig,
  { references, ...names }: { references: readonly Reference[] } & Omit<NameRecord, 'imageId'>,
): Promise<ImageId> {
  const id = parts.configDigest as string as ImageId;
  const name: NameRecord = { imageId: id, source: 'user', namedAtMs: nowMs(), ...names };
  const { manifest, isPrivate, forTask } = parts;
  const parent = parts.parent === undefined ? {} : { parent: parts.parent as string as ImageId };
  await catalog.add({ id, config, manifest, isPrivate, forTask, ...parent }, nowMs(), ({ tags, digests }) => {
    for (const reference of references) {
      if (reference.tag !== undefined && reference.digest === undefined)
        tags[canonicalString(reference)] = name;
      digests[`${repositoryOf(reference)}@${names.digest}`] = name;
    }
  });
  return id;
}

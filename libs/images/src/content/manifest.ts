/** Image manifests and indexes: Docker schema 2 and OCI image-spec 1.1, told apart by their shape. */
import { EnxameError, type Digest } from '#libs/model';
import { isDigest } from '../reference/reference.js';
import type { Platform } from './platform.js';
import { isRecord, parseJson } from './json.js';

export const manifestBytesMax = 4 * 1024 * 1024;
export const configBytesMax = 4 * 1024 * 1024;
/** overlayfs allows 500 lower directories, but Docker's limit is 127. */
const layersMax = 127;
const indexEntriesMax = 1000;
const urlsMax = 16;

export const mediaTypes = {
  ociManifest: 'application/vnd.oci.image.manifest.v1+json',
  ociIndex: 'application/vnd.oci.image.index.v1+json',
  ociConfig: 'application/vnd.oci.image.config.v1+json',
  ociLayer: 'application/vnd.oci.image.layer.v1.tar',
  dockerManifest: 'application/vnd.docker.distribution.manifest.v2+json',
  dockerIndex: 'application/vnd.docker.distribution.manifest.list.v2+json',
} as const;

/** Returns Docker's equivalent of an OCI media type, for registries that accept only Docker's types. */
export function dockerTypeOf(mediaType: string): string {
  const layer = /^application\/vnd\.oci\.image\.layer\.v1\.tar(?:\+(gzip|zstd))?$/.exec(mediaType);
  if (layer !== null)
    return `application/vnd.docker.image.rootfs.diff.tar${layer[1] === undefined ? '' : `.${layer[1]}`}`;
  const others: Readonly<Record<string, string>> = {
    [mediaTypes.ociManifest]: mediaTypes.dockerManifest,
    [mediaTypes.ociIndex]: mediaTypes.dockerIndex,
    [mediaTypes.ociConfig]: 'application/vnd.docker.container.image.v1+json',
  };
  return others[mediaType] ?? mediaType;
}

/** The config media type that identifies a plugin rather than an image. */
export const pluginConfigType = 'application/vnd.docker.plugin.v1+json';

/** `Accept` header of manifest requests. */
export const manifestAccept = [
  mediaTypes.ociIndex,
  mediaTypes.dockerIndex,
  mediaTypes.ociManifest,
  mediaTypes.dockerManifest,
].join(', ');

export interface Descriptor {
  mediaType: string;
  digest: Digest;
  size: number;
  platform?: Platform;
  annotations: Record<string, string>;
  /** Alternative locations of the content. See `isForeign`. */
  urls?: string[];
}

/**
 * Non-distributable layers (image-spec 1.1; "foreign" in Docker's media types) come from the URLs that their descriptor
 * names, and are not pushed.
 */
export function isForeign({ mediaType }: { mediaType: string }): boolean {
  return /\.nondistributable\.|\.rootfs\.foreign\./.test(mediaType);
}

export interface Manifest {
  kind: 'manifest';
  mediaType: string;
  config: Descriptor;
  layers: Descriptor[];
}

export interface Index {
  kind: 'index';
  mediaType: string;
  manifests: Descriptor[];
}

function invalid(message: string): EnxameError {
  return new EnxameError('invalid-argument', `invalid manifest: ${message}`);
}

function stringOr(value: unknown, otherwise: string): string {
  return typeof value === 'string' ? value : otherwise;
}

/**
 * Reads a manifest or an index. The type inside the document wins over the one it was served with; where neither is
 * given (umoci writes none) the shape decides. Throws `invalid-argument`.
 */
export function parseManifest(bytes: Buffer, servedAs?: string): Manifest | Index {
  const document = parseJson(bytes, 'the image manifest');
  if (!isRecord(document)) throw invalid('not an object');
  if (document['schemaVersion'] === 1) {
    throw new EnxameError(
      'invalid-argument',
      'unsupported manifest: schema version 1 is no longer supported',
    );
  }
  if (document['schemaVersion'] !== 2) throw invalid('schemaVersion must be 2');
  const isIndex = Array.isArray(document['manifests']);
  // A document that is both an index and a manifest can be read as two different images (CVE-2021-41190).
  if (isIndex && (document['layers'] !== undefined || document['config'] !== undefined)) {
    throw invalid('it has the fields of both an image index and an image manifest');
  }
  const known: readonly string[] = isIndex
    ? [mediaTypes.ociIndex, mediaTypes.dockerIndex]
    : [mediaTypes.ociManifest, mediaTypes.dockerManifest];
  const said = document['mediaType'];
  if (said !== undefined && !known.includes(stringOr(said, ''))) {
    throw invalid(`mediaType ${JSON.stringify(said)} does not match the manifest's content`);
  }
  const served = servedAs?.split(';')[0]?.trim();
  const otherwise = isIndex ? mediaTypes.ociIndex : mediaTypes.ociManifest;
  const mediaType = stringOr(said, known.find((type) => type === served) ?? otherwise);
  return isIndex ? readIndex(document, mediaType) : readManifest(document, mediaType);
}

function readIndex(document: Record<string, unknown>, mediaType: string): Index {
  const manifests = document['manifests'];
  if (!Array.isArray(manifests) || manifests.length > indexEntriesMax) {
    throw invalid(`"manifests" must be a list of at most ${indexEntriesMax} entries`);
  }
  return {
    kind: 'index',
    mediaType,
    manifests: manifests.map((entry, i) => readDescriptor(entry, `manifests[${i}]`)),
  };
}

function readManifest(document: Record<string, unknown>, mediaType: string): Manifest {
  const layers = document['layers'];
  if (!Array.isArray(layers) || layers.length > layersMax) {
    throw invalid(`"layers" must be a list of at most ${layersMax} entries`);
  }
  return {
    kind: 'manifest',
    mediaType,
    config: readDescriptor(document['config'], 'config'),
    layers: layers.map((entry, i) => readDescriptor(entry, `layers[${i}]`)),
  };
}

export function readDescriptor(value: unknown, field: string): Descriptor {
  if (!isRecord(value)) throw invalid(`${field} is not an object`);
  const { digest, size, mediaType, platform, annotations, urls } = value;
  if (typeof digest !== 'string' || !isDigest(digest))
    throw invalid(`${field}.digest is not a sha256 digest`);
  if (typeof size !== 'number' || !Number.isSafeInteger(size) || size < 0) {
    throw invalid(`${field}.size is not a number of bytes`);
  }
  const descriptor: Descriptor = { mediaType: stringOr(mediaType, ''), digest, size, annotations: {} };
  if (isRecord(platform)) {
    descriptor.platform = {
      architecture: stringOr(platform['architecture'], ''),
      os: stringOr(platform['os'], ''),
    };
    if (typeof platform['variant'] === 'string') descriptor.platform.variant = platform['variant'];
  }
  if (Array.isArray(urls) && urls.length > 0) {
    descriptor.urls = urls.slice(0, urlsMax).filter((url): url is string => typeof url === 'string');
  }
  if (isRecord(annotations)) {
    for (const [key, text] of Object.entries(annotations)) {
      if (typeof text === 'string') descriptor.annotations[key] = text;
    }
  }
  return descriptor;
}

/**
 * Builds a manifest for an image that came without one (`docker save` before version 25). The output is deterministic,
 * so every node gets the same digest for the image.
 */
export function composeManifest(
  config: { digest: Digest; size: number },
  layers: readonly Pick<Descriptor, 'digest' | 'size' | 'mediaType' | 'urls'>[],
): Buffer {
  return Buffer.from(
    JSON.stringify({
      schemaVersion: 2,
      mediaType: mediaTypes.ociManifest,
      config: { mediaType: mediaTypes.ociConfig, digest: config.digest, size: config.size },
      layers: layers.map(({ mediaType, digest, size, urls }) => ({ mediaType, digest, size, urls })),
    }),
  );
}

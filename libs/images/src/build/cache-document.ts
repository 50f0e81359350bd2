/**
 * External build caches in the format of moby/buildkit (cache/remotecache/v1/doc.go): an index of layers, and one
 * config that maps steps to layers. Pure. BuildKit computes its step keys differently, so each builder can read the
 * other's caches but gets no hits from them.
 */
import { EnxameError, type Digest } from '#libs/model';
import type { ContentDescriptor } from '../content/external-content.js';
import { parseImageConfig } from '../content/image-config.js';
import { dockerTypeOf, mediaTypes, readDescriptor } from '../content/manifest.js';
import { isDigest } from '../reference/reference.js';
import { isRecord, parseJson, type Fields } from '../content/json.js';

export const cacheConfigType = 'application/vnd.buildkit.cacheconfig.v0';
/** An annotation on a layer's descriptor. */
const diffIdAnnotation = 'containerd.io/uncompressed';
const createdAnnotation = 'buildkit/createdat';
const recordsMax = 100_000;

export interface CachedStep {
  /** Identifies the step together with all preceding steps. */
  key: Digest;
  /** The key of the step or base image that this step was built on. */
  before: Digest;
  /** The resulting image's layers, bottom first: their blob digests, or their diff IDs in an inline cache. */
  layers: readonly Digest[];
  createdAtMs: number;
}

export interface CacheLayer {
  blob: ContentDescriptor;
  diffId: Digest;
}

interface CacheConfig {
  layers: { blob: Digest; parent: number }[];
  records: {
    layers?: { layer: number; createdAt: string }[];
    digest: Digest;
    inputs?: { link: number }[][];
  }[];
}

export function cacheConfigOf(steps: readonly CachedStep[]): Buffer {
  const config: CacheConfig = { layers: [], records: [] };
  const places = new Map<string, number>();
  const layerAt = (blob: Digest, parent: number): number => {
    const key = `${parent} ${blob}`;
    const at = places.get(key) ?? config.layers.push({ blob, parent }) - 1;
    places.set(key, at);
    return at;
  };
  const recordOf = new Map<Digest, number>();
  for (const { key, before, layers, createdAtMs } of steps) {
    if (recordOf.has(key)) continue;
    const link = recordOf.get(before) ?? config.records.push({ digest: before }) - 1;
    recordOf.set(before, link);
    const layer = layers.reduce((parent, blob) => layerAt(blob, parent), -1);
    const createdAt = new Date(createdAtMs).toISOString();
    const result = layer === -1 ? {} : { layers: [{ layer, createdAt }] };
    recordOf.set(key, config.records.push({ ...result, digest: key, inputs: [[{ link }]] }) - 1);
  }
  return Buffer.from(JSON.stringify(config));
}

/** The field of an image's configuration that holds its steps, so that the image can be used with `--cache-from`. */
const inlineField = 'enxame_cache';

/** Adds the image's build steps to its configuration. The steps name their layers by diff ID. */
export function withInlineCache(config: Buffer, steps: readonly CachedStep[]): Buffer {
  const document = parseJson(config, 'the image config') as Fields;
  return Buffer.from(JSON.stringify({ ...document, [inlineField]: cacheConfigOf(steps).toString() }));
}

/** The steps in an image's configuration; none for an image that was built without `--cache-to type=inline`. */
export function readInlineCache(
  config: Buffer,
  layers: readonly ContentDescriptor[],
): Map<Digest, FoundStep> {
  const document = parseJson(config, 'the image config');
  if (!isRecord(document) || typeof document[inlineField] !== 'string') return new Map();
  const { diffIds } = parseImageConfig(config);
  const known = diffIds.flatMap((diffId, i): [Digest, CacheLayer][] => {
    const blob = layers[i];
    return blob === undefined ? [] : [[diffId, { blob, diffId }]];
  });
  return readCacheConfig(Buffer.from(document[inlineField]), { layers: new Map(known) });
}

export interface CacheForm {
  /** Write an image manifest, for registries that reject an index of layers. */
  imageManifest: boolean;
  /** If false, Docker's media types are used. */
  ociTypes: boolean;
}

export function cacheDocumentOf(
  config: Pick<ContentDescriptor, 'digest' | 'size'>,
  layers: readonly CacheLayer[],
  { imageManifest, ociTypes }: CacheForm,
): { bytes: Buffer; mediaType: string } {
  const typeOf = (type: string): string => (ociTypes ? type : dockerTypeOf(type));
  const blobs = layers.map(({ blob: { mediaType, digest, size, annotations }, diffId }) => ({
    mediaType: typeOf(mediaType),
    digest,
    size,
    annotations: { ...annotations, [diffIdAnnotation]: diffId },
  }));
  const described = { mediaType: cacheConfigType, digest: config.digest, size: config.size };
  const indexType = ociTypes ? mediaTypes.ociIndex : mediaTypes.dockerIndex;
  const mediaType = imageManifest ? mediaTypes.ociManifest : indexType;
  const content = imageManifest ? { config: described, layers: blobs } : { manifests: [...blobs, described] };
  return { bytes: Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, ...content })), mediaType };
}

export function createdAnnotationOf(createdAtMs: number): Record<string, string> {
  return { [createdAnnotation]: new Date(createdAtMs).toISOString() };
}

export interface CacheDocument {
  config: ContentDescriptor;
  layers: ReadonlyMap<Digest, CacheLayer>;
}

function listIn(value: unknown): unknown[] {
  return Array.isArray(value) ? value.slice(0, recordsMax) : [];
}

/** Returns undefined if the document is not a build cache, such as an image's manifest. */
export function readCacheDocument(bytes: Buffer): CacheDocument | undefined {
  const document = parseJson(bytes, 'the cache');
  if (!isRecord(document)) return undefined;
  const entries = [...listIn(document['manifests']), ...listIn(document['layers']), document['config']];
  const blobs = entries.filter(isRecord).map((entry, i) => readDescriptor(entry, `entry ${i}`));
  const config = blobs.find(({ mediaType }) => mediaType === cacheConfigType);
  if (config === undefined) return undefined;
  const layers = blobs.flatMap((blob): [Digest, CacheLayer][] => {
    const diffId = blob.annotations[diffIdAnnotation];
    return diffId !== undefined && isDigest(diffId) ? [[blob.digest, { blob, diffId }]] : [];
  });
  return { config, layers: new Map(layers) };
}

export interface FoundStep {
  /** Key of the step before it. */
  before?: Digest;
  layers: readonly CacheLayer[];
  /** 0 if unknown. */
  createdAtMs: number;
}

/** Returns the steps by key. Throws `invalid-argument` if the config is not a JSON object. */
export function readCacheConfig(
  bytes: Buffer,
  { layers }: Pick<CacheDocument, 'layers'>,
): Map<Digest, FoundStep> {
  const config = parseJson(bytes, "the cache's config");
  if (!isRecord(config))
    throw new EnxameError('invalid-argument', 'invalid build cache: its config is not a JSON object');
  const chain = listIn(config['layers']).filter(isRecord);
  const layersTo = (top: unknown): CacheLayer[] | undefined => {
    const found: CacheLayer[] = [];
    for (let at = top; at !== -1; ) {
      const entry = typeof at === 'number' ? chain[at] : undefined;
      const layer = layers.get(entry?.['blob'] as Digest);
      // A chain longer than the list of layers has a cycle.
      if (entry === undefined || layer === undefined || found.length > chain.length) return undefined;
      found.unshift(layer);
      at = entry['parent'] ?? 0;
    }
    return found;
  };
  const steps = new Map<Digest, FoundStep>();
  const records = listIn(config['records']);
  for (const record of records.filter(isRecord)) {
    const { digest, inputs } = record;
    const [result] = listIn(record['layers']).filter(isRecord);
    const found = result === undefined ? [] : layersTo(result['layer'] ?? 0);
    // A record without inputs is a build's starting point, not a step.
    if (typeof digest !== 'string' || inputs === undefined || found === undefined) continue;
    const createdAtMs = Date.parse(String(result?.['createdAt']));
    const [[first] = []] = listIn(inputs).map(listIn);
    const before = isRecord(first) ? records[Number(first['link'] ?? 0)] : undefined;
    steps.set(digest as Digest, {
      ...(isRecord(before) ? { before: before['digest'] as Digest } : {}),
      layers: found,
      createdAtMs: Number.isNaN(createdAtMs) ? 0 : createdAtMs,
    });
  }
  return steps;
}

/** `--cache-to`: exports a build's steps to a registry or a client directory, for use on other nodes. */
import {
  digestOf,
  cacheConfigOf,
  cacheDocumentOf,
  compressionOf,
  createdAnnotationOf,
  parseReference,
  withDefaultTag,
  type CachedStep,
  type CacheLayer,
  type Compression,
  type ContentTarget,
  type ImageStore,
  withInlineCache,
} from '#libs/images';
import { EnxameError, invalidArgument, type Digest, type ImageId } from '#libs/model';
import { buffer } from 'node:stream/consumers';
import type { DoneStep } from '../build/build-parts.js';
import type { CacheEntry, CacheParts } from './cache-imports.js';
import { isOn } from './frontend-options.js';
import type { BuildResult, BuiltImage } from './image-content.js';

/** The response field that describes a local cache. The client records it in the directory's `index.json`. */
const manifestField = 'cache.manifest';

const titles: Readonly<Record<string, string>> = {
  registry: 'exporting cache to registry',
  local: 'exporting cache to client directory',
  inline: '',
};

/**
 * Throws if the cache export is invalid, so that the build fails before it runs. Checks nothing with `ignore-error`.
 */
export function checkCacheExport(entry: CacheEntry): void {
  const { type, attrs } = entry;
  if (isForgiving(entry)) return;
  if (!Object.hasOwn(titles, type)) {
    throw new EnxameError(
      'not-implemented',
      `the cache type ${type} is not available in this version: use registry, local or inline`,
    );
  }
  if (!['min', 'max', undefined].includes(attrs['mode']))
    throw invalidArgument(`invalid cache mode ${attrs['mode']}: use min or max`);
  compressionOf(attrs);
}

/** With `ignore-error`, a failed cache export does not fail the build. */
function isForgiving({ attrs }: CacheEntry): boolean {
  return isOn(attrs['ignore-error']);
}

export interface CacheExportParts extends CacheParts {
  /** All steps of the build. */
  steps: readonly DoneStep[];
  /** The resulting images. */
  results: readonly ImageId[];
}

export async function exportCache(
  parts: CacheExportParts,
  entry: CacheEntry,
): Promise<Record<string, string>> {
  const { type, attrs } = entry;
  if (type === 'inline') return {};
  const step = parts.progress.step(titles[type] ?? `exporting cache to ${type}`);
  const writing = step.during(async () => {
    checkCacheExport({ type, attrs: { ...attrs, 'ignore-error': '' } });
    const { target, tag } = await targetOf(parts, entry);
    const writer = new CacheWriter(parts, target, (status) => step.status(status, { isDone: true }));
    return writer.write(entry, tag);
  });
  if (!isForgiving(entry)) return writing;
  return writing.catch(() => {
    parts.signal.throwIfAborted();
    return {};
  });
}

/** `type=inline`: returns the result with each image's steps embedded in its config. */
export async function withStepsInside(
  { images, work }: Pick<CacheParts, 'images' | 'work'>,
  result: BuildResult,
  steps: readonly DoneStep[],
): Promise<BuildResult> {
  const built: BuiltImage[] = [];
  for (const each of result.images) {
    const known = stepsOf(images, steps, [each.image]).flatMap(({ key, before, image }) => {
      const { layers, createdAtMs } = images.find(image) ?? { layers: [], createdAtMs: 0 };
      return { key, before, layers: layers.map(({ diffId }) => diffId), createdAtMs };
    });
    const config = await buffer(work.readBlob(each.image as string as Digest));
    built.push({ ...each, image: await work.addConfig(withInlineCache(config, known), each.image) });
  }
  return { ...result, images: built };
}

/** Returns the steps in the results' ancestry. This excludes stages that files were only copied from. */
function stepsOf(
  images: Pick<ImageStore, 'find'>,
  steps: readonly DoneStep[],
  results: readonly ImageId[],
): DoneStep[] {
  const made = new Set<ImageId>();
  for (const result of results)
    for (let id: ImageId | undefined = result; id !== undefined; id = images.find(id)?.parent) made.add(id);
  return steps.filter(({ image }) => made.has(image));
}

async function targetOf(
  { images, session, signal }: CacheExportParts,
  { type, attrs }: CacheEntry,
): Promise<{ target: ContentTarget; tag?: string }> {
  if (type === 'local') return { target: session.content(`local:${attrs['dest'] ?? ''}`, signal) };
  const ref = attrs['ref'] ?? '';
  const { domain, tag = 'latest' } = withDefaultTag(parseReference(ref));
  const auth = await session.credentialsFor(domain);
  return { target: await images.repository(ref, { auth, signal, writes: true }), tag };
}

class CacheWriter {
  readonly #parts: CacheExportParts;
  readonly #target: ContentTarget;
  readonly #tell: (status: string) => void;
  readonly #layers = new Map<Digest, CacheLayer>();

  constructor(parts: CacheExportParts, target: ContentTarget, tell: (status: string) => void) {
    this.#parts = parts;
    this.#target = target;
    this.#tell = tell;
  }

  async write({ type, attrs }: CacheEntry, tag: string | undefined): Promise<Record<string, string>> {
    const compression = compressionOf(attrs);
    const { images, steps: all, results } = this.#parts;
    const chosen = attrs['mode'] === 'max' ? all : stepsOf(images, all, results);
    const steps: CachedStep[] = [];
    for (const step of chosen) steps.push(...(await this.#stepOf(step, compression)));
    this.#tell('preparing build cache for export');
    if (this.#layers.size === 0) {
      this.#tell('skipping cache export for empty result');
      return {};
    }
    const { work } = this.#parts;
    for (const { blob } of this.#layers.values()) {
      await this.#target.putBlob(blob, () => work.readBlob(blob.digest));
      this.#tell(`writing layer ${blob.digest}`);
    }
    const config = cacheConfigOf(steps);
    const described = { digest: digestOf(config), size: config.length };
    await this.#target.putBlob(described, async function* () {
      yield config;
    });
    this.#tell(`writing config ${described.digest}`);
    const isChosen = (name: string): boolean => attrs[name] === '' || isOn(attrs[name]);
    const form = {
      imageManifest: isChosen('image-manifest'),
      ociTypes: attrs['oci-mediatypes'] === undefined || isChosen('oci-mediatypes'),
    };
    if (form.imageManifest && !form.ociTypes) throw invalidArgument('invalid configuration for remote cache');
    const { bytes, mediaType } = cacheDocumentOf(described, [...this.#layers.values()], form);
    await this.#target.putDocument(bytes, mediaType, tag);
    const digest = digestOf(bytes);
    this.#tell(`writing cache manifest ${digest}`);
    return type === 'local'
      ? { [manifestField]: JSON.stringify({ mediaType, digest, size: bytes.length }) }
      : {};
  }

  /** Packs the step's layers. Returns an empty list if the image has been removed meanwhile. */
  async #stepOf({ key, before, image }: DoneStep, compression: Compression): Promise<CachedStep[]> {
    const { images, work } = this.#parts;
    const found = images.find(image);
    if (found === undefined) return [];
    const { createdAtMs } = found;
    const layers: Digest[] = [];
    for (const index of found.layers.keys()) {
      const layer = work.layerOf(image, index);
      if (layer === undefined) return [];
      const { digest: stored, sizeBytes: size, mediaType, diffId } = layer;
      const blob = await work.packedLayer({ digest: stored, size, mediaType }, compression);
      layers.push(blob.digest);
      if (!this.#layers.has(blob.digest))
        this.#layers.set(blob.digest, {
          blob: { ...blob, annotations: createdAnnotationOf(createdAtMs) },
          diffId,
        });
    }
    return [{ key, before, layers, createdAtMs }];
  }
}

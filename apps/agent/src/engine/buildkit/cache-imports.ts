/** `--cache-from`: caches in a registry or a client directory. They are opened at the first cache miss. */
import {
  choosePlatform,
  digestOf,
  fitsPlatform,
  parseManifest,
  parseReference,
  readCacheConfig,
  readCacheDocument,
  readInlineCache,
  withDefaultTag,
  type ContentDescriptor,
  type ContentSource,
  type FoundStep,
  type ImageStore,
  type ImageWork,
  type Platform,
} from '#libs/images';
import { EnxameError, invalidArgument, type Digest } from '#libs/model';
import { buffer } from 'node:stream/consumers';
import type { SourceStep } from '../build/cache-sources.js';
import type { GivenCaches } from '../build/build-parts.js';
import { readWhole } from '../build/read-whole.js';
import type { BuildProgress } from './build-progress.js';
import type { ClientSession } from './client-sessions.js';

export interface CacheEntry {
  type: string;
  attrs: Readonly<Record<string, string>>;
}

export interface CacheParts {
  images: ImageStore;
  session: ClientSession;
  work: ImageWork;
  progress: BuildProgress;
  signal: AbortSignal;
}

interface OpenedCache {
  source: Pick<ContentSource, 'blob'>;
  steps: ReadonlyMap<Digest, FoundStep>;
}

const configBytesMax = 64 * 1024 * 1024;

/** An image without an inline cache. Its layers are matched by their history instead. */
interface CacheImage {
  image: string;
}

export class CacheImports implements GivenCaches {
  readonly #parts: CacheParts & { platforms: readonly Platform[] };
  readonly #entries: readonly CacheEntry[];
  #opened: Promise<(OpenedCache | CacheImage | undefined)[]> | undefined;

  /** `platforms` are the platforms being built. */
  constructor(parts: CacheParts & { platforms: readonly Platform[] }, entries: readonly CacheEntry[]) {
    this.#parts = parts;
    this.#entries = entries;
  }

  /** An unavailable cache is reported in the progress, but does not fail the build. */
  #open(): Promise<(OpenedCache | CacheImage | undefined)[]> {
    const { progress, signal, images, platforms } = this.#parts;
    this.#opened ??= Promise.all(
      this.#entries.map(async (entry) => {
        const { type, attrs } = entry;
        const name = attrs['ref'] ?? attrs['src'] ?? type;
        const isHere = (platform: Platform): boolean => {
          const image = images.find(name, platform);
          return image !== undefined && fitsPlatform(image, platform);
        };
        if (type === 'registry' && platforms.every(isHere)) return this.#openOwn(name);
        const opening = progress
          .step(`importing cache manifest from ${name}`)
          .during(() => this.#openOne(entry));
        return opening.catch(() => {
          signal.throwIfAborted();
          return type === 'registry' && images.find(name) !== undefined ? this.#openOwn(name) : undefined;
        });
      }),
    );
    return this.#opened;
  }

  /** Opens a local image as a cache. */
  async #openOwn(name: string): Promise<OpenedCache | CacheImage> {
    const { images, work, platforms } = this.#parts;
    const steps = new Map<Digest, FoundStep>();
    for (const id of new Set(platforms.map((platform) => images.find(name, platform)?.id))) {
      if (id === undefined) continue;
      work.hold(id);
      const layers: ContentDescriptor[] = [];
      for (let layer = work.layerOf(id, 0); layer !== undefined; layer = work.layerOf(id, layers.length))
        layers.push({ ...layer, size: layer.sizeBytes });
      const config = await buffer(work.readBlob(id as string as Digest));
      for (const [key, step] of readInlineCache(config, layers)) steps.set(key, step);
    }
    return steps.size === 0
      ? { image: name }
      : { source: { blob: (digest) => work.readBlob(digest) }, steps };
  }

  async #openOne({ type, attrs }: CacheEntry): Promise<OpenedCache | CacheImage> {
    const { session, signal } = this.#parts;
    if (type === 'local') {
      const { src = '', digest = '' } = attrs;
      const source = session.content(`local:${src}`, signal);
      return this.#read(source, await source.document(digest), src);
    }
    if (type !== 'registry') {
      throw new EnxameError(
        'not-implemented',
        `the cache type ${type} is not available in this version: use registry or local`,
      );
    }
    const { ref = '' } = attrs;
    const reference = withDefaultTag(parseReference(ref));
    const auth = await session.credentialsFor(reference.domain);
    const source = await this.#parts.images.repository(ref, { auth, signal });
    const document = await source.document(reference.digest ?? reference.tag ?? 'latest');
    if (readCacheDocument(document) !== undefined) return this.#read(source, document, ref);
    const steps = await this.#stepsInside(source, document);
    return steps.size === 0 ? { image: ref } : { source, steps };
  }

  /** Reads the inline caches of a registry image, for the platforms being built. */
  async #stepsInside(source: ContentSource, document: Buffer): Promise<Map<Digest, FoundStep>> {
    const root = parseManifest(document);
    const chosen =
      root.kind === 'manifest'
        ? [document]
        : await Promise.all(
            this.#parts.platforms
              .flatMap((platform) => choosePlatform(root.manifests, platform) ?? [])
              .map(({ digest }) => source.document(digest)),
          );
    const steps = new Map<Digest, FoundStep>();
    for (const image of chosen.map((each) => parseManifest(each))) {
      if (image.kind === 'index') continue;
      const config = await configIn(source, image.config);
      for (const [key, step] of readInlineCache(config, image.layers)) steps.set(key, step);
    }
    return steps;
  }

  async #read(source: ContentSource, document: Buffer, name: string): Promise<OpenedCache> {
    const cache = readCacheDocument(document);
    if (cache === undefined) throw invalidArgument(`cache source ${name} contains no build cache`);
    return { source, steps: readCacheConfig(await configIn(source, cache.config), cache) };
  }

  async find(key: Digest, layers: number): Promise<SourceStep | undefined> {
    const { work, signal } = this.#parts;
    for (const cache of await this.#open()) {
      if (cache === undefined || 'image' in cache) continue;
      const step = cache.steps.get(key);
      const added = (step?.layers.length ?? 0) - layers;
      if (step === undefined || added < 0 || added > 1) continue;
      const { createdAtMs, before } = step;
      const known = { createdAtMs, ...(before === undefined ? {} : { before }) };
      const top = added === 0 ? undefined : step.layers.at(-1);
      if (top === undefined) return { layer: undefined, ...known };
      try {
        const { blob, diffId } = top;
        const layer = await work.takeLayer(blob, diffId, () => cache.source.blob(blob.digest));
        return { layer, ...known };
      } catch (error) {
        signal.throwIfAborted();
        if (!(error instanceof EnxameError)) throw error;
        // If the cached layer is missing or damaged, the step is built locally.
      }
    }
    return undefined;
  }

  async images(): Promise<readonly string[]> {
    return (await this.#open()).flatMap((cache) =>
      cache !== undefined && 'image' in cache ? [cache.image] : [],
    );
  }
}

async function configIn(
  source: ContentSource,
  { digest, size }: Pick<ContentDescriptor, 'digest' | 'size'>,
): Promise<Buffer> {
  const file = { name: "the imported cache's config", bytesMax: configBytesMax, sizeBytes: size };
  const bytes = await readWhole(file, () => source.blob(digest));
  if (digestOf(bytes) !== digest)
    throw new EnxameError('data-damaged', `the imported cache's config does not match its digest ${digest}`);
  return bytes;
}

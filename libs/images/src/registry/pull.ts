/** Fetches one image, from other nodes or from its registry. */
import { EnxameError, type Digest, type ImageId } from '#libs/model';
import type { ImageConfig } from '../content/image-config.js';
import type { Lease } from '../content/leases.js';
import type { ArrivingLayer } from '../layers/layer-store.js';
import {
  configBytesMax,
  parseManifest,
  pluginConfigType,
  type Descriptor,
  type Manifest,
} from '../content/manifest.js';
import { choosePlatform, hostPlatform, platformText, type Platform } from '../content/platform.js';
import type { PeerSource, Progress, RegistryAuth, TagClaim } from '../contract.js';
import { canonicalString, familiarString, type Reference } from '../reference/reference.js';
import type { Origin } from '../store/image-records.js';
import { checkParts, publish, type ImageParts } from '../store/finish-image.js';
import type { RegistryClient } from './client.js';
import { peerEndpoint, type Endpoint } from './endpoint.js';
import { clientFor, type RegistryContext } from './context.js';
import { fetchBlob, type FetchUse } from './layer-sources.js';
import { fromMirrorsFirst, isFullDisk } from './mirrors.js';
import { allOrAbort } from './shared-work.js';

const indexDepthMax = 4;
/** In a large cluster, at most this many peers are asked for a layer before the registry. */
const sharingPeersMax = 8;

export interface PullRequest {
  /** With a tag or a digest. */
  reference: Reference;
  auth?: RegistryAuth | undefined;
  peers: readonly PeerSource[];
  /** The digest that the tag has already been resolved to. */
  digest?: Digest | undefined;
  /** The tag is copied from another node: only peers are asked, for `digest`. */
  copy?: Pick<TagClaim, 'source' | 'namedAtMs'>;
  forTask?: boolean;
  forDeploy?: boolean;
  /** Defaults to this machine's platform. */
  platform?: Platform | undefined;
  /** The image gets no name. */
  keepsNames?: boolean;
  progress: (line: Progress) => void;
  signal?: AbortSignal;
}

/** Returns the digest if the reference has one, and otherwise its tag. */
export function referenceSuffix({ tag, digest }: Reference): string {
  return digest ?? tag ?? 'latest';
}

/**
 * Pulls the whole image from a peer only if its digest is known, because a peer cannot forge that. Otherwise the
 * manifest comes from a mirror or the registry, and each layer from any peer that has it, even as part of another
 * image. Rejects with the registry's error, and logs the errors of other sources.
 */
export async function pullImage(
  context: RegistryContext,
  request: PullRequest,
  lease: Lease,
): Promise<ImageId> {
  const { reference, peers, copy, signal } = request;
  const endpoints = peers.map((peer) => peerEndpoint(peer, reference, context));
  try {
    const clients = endpoints.map((endpoint) => clientFor(context, endpoint, request));
    // Skip peers if a platform is requested, because they only have images of their own.
    const asksPeers =
      copy !== undefined || (reference.digest !== undefined && request.platform === undefined);
    for (const client of asksPeers ? clients : []) {
      try {
        return await new Pull(context, request, client, new Set(), lease).run();
      } catch (error) {
        if (signal?.aborted === true || isFullDisk(error)) throw error;
        if (error instanceof EnxameError && error.code === 'not-found') continue;
        context.log(`cannot pull ${familiarString(reference)} from ${client.endpoint.baseUrl}`, error);
      }
    }
    if (copy !== undefined) {
      throw new EnxameError(
        'unavailable',
        `cannot fetch ${familiarString(reference)} (${request.digest}): the nodes that had the image are unreachable or have removed it`,
      );
    }
    const sharing = new Set(clients.slice(0, sharingPeersMax));
    const pull = (endpoint: Endpoint): Promise<ImageId> =>
      new Pull(context, request, clientFor(context, endpoint, request), sharing, lease).run();
    return await fromMirrorsFirst(context, reference, pull, signal);
  } finally {
    await Promise.all(endpoints.map((endpoint) => endpoint.close()));
  }
}

interface Resolved {
  manifest: Manifest;
  manifestDigest: Digest;
  topDigest: Digest;
  origin: Origin;
  isPrivate: boolean;
  indexes: { digest: Digest; mediaType: string }[];
}

/** Pull of an image from one endpoint. */
class Pull {
  readonly #context: RegistryContext;
  readonly #request: PullRequest;
  readonly #lease: Lease;
  #isKnown = false;

  constructor(
    context: RegistryContext,
    request: PullRequest,
    readonly client: RegistryClient,
    readonly sharing: Set<RegistryClient>,
    lease: Lease,
  ) {
    this.#context = context;
    this.#request = request;
    this.#lease = lease;
  }

  async run(): Promise<ImageId> {
    const { reference, keepsNames, copy, forTask = false, forDeploy = false, progress } = this.#request;
    const { storage } = this.#context;
    const resolved = await this.#resolve();
    progress({ status: `Pulling from ${reference.path}`, id: referenceSuffix(reference) });
    const configBytes = await this.#config(resolved.manifest.config);
    const parts = this.#parts(resolved, configBytes);
    const config = checkParts(parts);
    const imageId = parts.configDigest as string as ImageId;
    this.#isKnown = storage.catalog.get(imageId) !== undefined;
    const before = storage.catalog.find(canonicalString(reference))?.id;
    await this.#fetchLayers(resolved.manifest.layers, config);
    const names = {
      references: keepsNames === true ? [] : [reference],
      digest: resolved.topDigest,
      origin: resolved.origin,
      ...(copy ?? { source: forTask ? ('registry' as const) : ('pull' as const) }),
    };
    const marks = { isPrivate: resolved.isPrivate, forTask: forTask || forDeploy };
    const id = await publish(storage, { ...parts, ...marks }, config, names);
    progress({ status: `Digest: ${resolved.topDigest}` });
    // Compare by name: an image that was present only under another name counts as new.
    const verb = before === imageId ? 'Image is up to date for' : 'Downloaded newer image for';
    progress({ status: `Status: ${verb} ${familiarString(reference)}` });
    return id;
  }

  #parts({ manifest, manifestDigest, indexes }: Resolved, configBytes: Buffer): ImageParts {
    const layers = manifest.layers.map(({ digest, size, mediaType, urls }) => ({
      digest,
      size,
      mediaType,
      ...(urls === undefined ? {} : { urls }),
    }));
    return {
      configDigest: manifest.config.digest,
      configBytes,
      manifest: { digest: manifestDigest, mediaType: manifest.mediaType, layers, indexes },
    };
  }

  /**
   * Follows the name through indexes to the manifest for the platform. Stores each document, so that peers can fetch
   * it.
   */
  async #resolve(): Promise<Resolved> {
    const { reference, auth } = this.#request;
    const indexes: Resolved['indexes'] = [];
    let topDigest: Digest | undefined;
    let origin: Origin | undefined;
    let next = this.#request.digest ?? reference.digest ?? reference.tag ?? 'latest';
    for (;;) {
      const fetched = await this.client.manifest(next);
      const { bytes, digest, mediaType } = fetched;
      const document = parseManifest(bytes, mediaType);
      topDigest ??= digest;
      const isPeer = this.client.endpoint.kind === 'peer';
      origin ??= isPeer && fetched.origin === 'local' ? 'local' : 'registry';
      this.#lease.hold(digest);
      await this.#context.storage.content.put(bytes);
      if (document.kind === 'manifest') {
        if (document.config.mediaType === pluginConfigType) {
          throw new EnxameError(
            'invalid-argument',
            `Encountered remote "${pluginConfigType}"(plugin config) when fetching`,
          );
        }
        const isPrivate = (isPeer ? fetched.isPrivate : undefined) ?? auth !== undefined;
        return { manifest: document, manifestDigest: digest, topDigest, origin, isPrivate, indexes };
      }
      indexes.push({ digest, mediaType: document.mediaType });
      const platform = this.#request.platform ?? hostPlatform();
      const chosen = choosePlatform(document.manifests, platform);
      if (chosen === undefined || indexes.length > indexDepthMax) {
        throw new EnxameError(
          'not-found',
          `no matching manifest for ${platformText(platform)} in the manifest list entries`,
        );
      }
      next = chosen.digest;
    }
  }

  async #config({ digest, size }: Descriptor): Promise<Buffer> {
    const { content } = this.#context.storage;
    this.#lease.hold(digest);
    if (content.has(digest)) return content.read(digest, configBytesMax);
    if (size > configBytesMax) {
      throw new EnxameError(
        'invalid-argument',
        `the image config is too large: ${size} bytes (the limit is ${configBytesMax})`,
      );
    }
    const bytes = await this.client.smallBlob(digest, configBytesMax);
    await content.keep(bytes, this.#lease);
    return bytes;
  }

  /** Fetches all layers concurrently, up to the download limit. The first failure aborts the others. */
  async #fetchLayers(layers: readonly Descriptor[], config: ImageConfig): Promise<void> {
    await allOrAbort(layers, this.#request.signal, (layer, i, signal) =>
      this.#fetchLayer(layer, config.diffIds[i] ?? layer.digest, signal),
    );
  }

  /** Concurrent pulls that need the same layer share one download, and all report its progress. */
  async #fetchLayer(layer: Descriptor, diffId: Digest, signal: AbortSignal): Promise<void> {
    const { storage, arrivals } = this.#context;
    const { progress } = this.#request;
    const id = layer.digest.slice(7, 19);
    this.#lease.hold(layer.digest);
    this.#lease.hold(diffId);
    const isStored = storage.content.sizeOf(layer.digest) === layer.size;
    if (isStored && storage.layers.has(diffId)) {
      // Docker lists no layers for an image that it already has.
      if (!this.#isKnown) progress({ status: 'Already exists', progressDetail: {}, id });
      return;
    }
    progress({ status: 'Pulling fs layer', progressDetail: {}, id });
    for (;;) {
      let isOurs = false;
      try {
        return await arrivals.run(
          `${layer.digest} ${diffId}`,
          { listener: progress, signal },
          (emit, sharedSignal) => {
            isOurs = true;
            return this.#bringLayer(layer, diffId, { progress: emit, signal: sharedSignal });
          },
        );
      } catch (error) {
        // If another pull started the download, its credentials or registry may be at fault, so retry with ours.
        if (isOurs || signal.aborted || isFullDisk(error)) throw error;
      }
    }
  }

  async #bringLayer(
    layer: Descriptor,
    diffId: Digest,
    { progress, signal }: Pick<FetchUse, 'progress' | 'signal'>,
  ): Promise<void> {
    const { storage, downloads } = this.#context;
    const id = layer.digest.slice(7, 19);
    let arriving: ArrivingLayer | undefined;
    const readAlong = (path: string): ArrivingLayer | undefined =>
      (arriving = storage.layers.arriving(diffId, path));
    if (downloads.isFull) progress({ status: 'Waiting', progressDetail: {}, id });
    await downloads.run(async () => {
      signal.throwIfAborted();
      await fetchBlob(this.#context, this, layer, { signal, readAlong, progress });
    });
    progress({ status: 'Verifying Checksum', progressDetail: {}, id });
    progress({ status: 'Download complete', progressDetail: {}, id });
    progress({ status: 'Extracting', progressDetail: { current: layer.size, total: layer.size }, id });
    await arriving?.unpacked;
    await storage.layers.ensure(diffId, storage.content.path(layer.digest));
    progress({ status: 'Pull complete', progressDetail: {}, id });
  }
}

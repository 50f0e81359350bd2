/** `docker push`: layers first, each only when the registry lacks it, then the config, then the manifest. */
import { EnxameError, type Digest, type ImageId } from '#libs/model';
import { gzipped, packedLayer } from '../content/compression.js';
import type { Lease } from '../content/leases.js';
import type { Limiter } from '#libs/concurrency';
import { composeManifest, isForeign, manifestBytesMax, mediaTypes } from '../content/manifest.js';
import type { IndexedBlob, Progress, RegistryAuth } from '../contract.js';
import { familiarName, familiarString, repositoryOf, type Reference } from '../reference/reference.js';
import type { IndexRecord, ManifestRecord } from '../store/image-records.js';
import type { RegistryClient } from './client.js';
import { registryEndpoint, type Endpoint } from './endpoint.js';
import { clientFor, type RegistryContext } from './context.js';
import { mountsMax } from './repository.js';
import { uploadBlob } from './upload.js';
import { manifestFor } from '../archive/save.js';
import { allOrAbort } from './shared-work.js';

const progressPeriodMs = 100;

export interface PushRequest {
  /** With a tag. */
  reference: Reference;
  auth?: RegistryAuth;
  progress: (line: Progress) => void;
  signal?: AbortSignal;
}

interface PushedBlob {
  digest: Digest;
  size: number;
}

/** Pushes one tag, and returns the digest that it has in the registry. */
export async function pushImage(
  context: RegistryContext & { uploads: Limiter },
  request: PushRequest,
  lease: Lease,
): Promise<{ id: ImageId; digest: Digest; size: number }> {
  const { reference, progress } = request;
  const { catalog, content } = context.storage;
  const named = catalog.tagsOf(familiarString(reference))[0];
  const record = named && catalog.recordOf(named.imageId);
  if (named === undefined || record === undefined) {
    throw new EnxameError(
      'not-found',
      `An image does not exist locally with the tag: ${familiarName(reference)}`,
    );
  }
  const config = record.id as string as Digest;
  const diffIds = catalog.diffIdsOf(record.id) ?? [];
  const stored = manifestFor(record, named.name.digest);
  for (const diffId of diffIds) progress({ status: 'Preparing', progressDetail: {}, id: shortId(diffId) });
  // A locally built index is pushed unchanged, with everything that it refers to.
  const index = catalog.ownIndexOf({ imageId: record.id, digest: named.name.digest });
  const manifest = index === undefined ? await packed(context, stored, config, lease) : stored;
  const endpoint = await registryEndpoint(context, reference, request.signal);
  const client = new Push(context, request, endpoint);
  const { signal = new AbortController().signal } = request;
  await allOrAbort(manifest.layers, signal, async (layer, i, layerSignal) => {
    const id = shortId(diffIds[i] ?? layer.digest);
    // A non-distributable layer without URLs is pushed all the same: nobody could get the image otherwise.
    if (isForeign(layer) && layer.urls !== undefined) {
      progress({ status: 'Skipped foreign layer', progressDetail: {}, id });
      return;
    }
    await client.blob(layer, id, layerSignal);
  });
  await client.blob({ digest: config, size: content.sizeOf(config) ?? 0 }, undefined, signal);
  const top = index ?? manifest;
  if (index !== undefined) await client.below(index, manifest, lease, signal);
  const bytes = await content.read(top.digest, manifestBytesMax);
  await client.manifest(bytes, top.mediaType, reference.tag ?? 'latest');
  await catalog.add({ ...catalog.imageOf(record.id), manifest }, context.storage.nowMs(), (names) => {
    const pushed = { origin: 'registry', source: 'pull', namedAtMs: context.storage.nowMs() } as const;
    const name = { imageId: record.id, digest: top.digest, ...pushed };
    names.digests[`${repositoryOf(reference)}@${top.digest}`] = name;
    const tag = `${repositoryOf(reference)}:${reference.tag ?? 'latest'}`;
    // Leave the tag alone if it has been moved to another image meanwhile.
    if (names.tags[tag]?.imageId === record.id) names.tags[tag] = name;
  });
  return { id: record.id, digest: top.digest, size: bytes.length };
}

function shortId(digest: Digest): string {
  return digest.slice(7, 19);
}

/** Compresses uncompressed layers, such as locally built ones, with gzip. Returns the manifest to push. */
async function packed(
  { storage }: RegistryContext,
  stored: ManifestRecord,
  config: Digest,
  lease: Lease,
): Promise<ManifestRecord> {
  const { content } = storage;
  const isPlain = ({ mediaType }: { mediaType: string }): boolean =>
    /[./]tar$/.test(mediaType) && !isForeign({ mediaType });
  for (const { digest } of [stored, ...stored.layers, { digest: config }]) lease.hold(digest);
  if (!stored.layers.some(isPlain)) return stored;
  const layers: ManifestRecord['layers'] = [];
  for (const layer of stored.layers) layers.push(await packedLayer({ content, lease }, layer, gzipped));
  const bytes = composeManifest({ digest: config, size: content.sizeOf(config) ?? 0 }, layers);
  const digest = await content.keep(bytes, lease);
  return { digest, mediaType: mediaTypes.ociManifest, layers, indexes: [] };
}

/** Splits the content of an index, because a registry takes blobs and manifests at different endpoints. */
export function blobsAndManifests(
  content: readonly IndexedBlob[],
): Record<'blobs' | 'manifests', IndexedBlob[]> {
  const isManifest = ({ mediaType }: IndexedBlob): boolean =>
    mediaType === mediaTypes.ociManifest || mediaType === mediaTypes.dockerManifest;
  return { blobs: content.filter((each) => !isManifest(each)), manifests: content.filter(isManifest) };
}

/** Push to a repository. */
class Push {
  readonly #client: RegistryClient;
  readonly #context: RegistryContext & { uploads: Limiter };
  readonly #request: PushRequest;

  constructor(context: RegistryContext & { uploads: Limiter }, request: PushRequest, endpoint: Endpoint) {
    this.#context = context;
    this.#request = request;

    const { reference, auth, signal } = request;
    const scopes = [`repository:${reference.path}:pull,push`];
    this.#client = clientFor(context, endpoint, { reference, auth, signal, scopes });
  }

  async blob({ digest, size }: PushedBlob, id: string | undefined, signal: AbortSignal): Promise<void> {
    const { storage, uploads } = this.#context;
    const show = (line: Progress): void => {
      if (id !== undefined) this.#request.progress({ ...line, id });
    };
    if (uploads.isFull) show({ status: 'Waiting', progressDetail: {} });
    await uploads.run(async () => {
      signal.throwIfAborted();
      let shownAtMs = 0;
      const outcome = await uploadBlob({
        client: this.#client.withSignal(signal),
        digest,
        mountFrom: storage.catalog.repositoriesWith(digest, this.#request.reference).slice(0, mountsMax),
        read: () => storage.content.stream(digest),
        onProgress: (current) => {
          if (storage.nowMs() - shownAtMs < progressPeriodMs) return;
          shownAtMs = storage.nowMs();
          show({ status: 'Pushing', progressDetail: { current, total: size } });
        },
      });
      if (outcome.kind === 'exists') show({ status: 'Layer already exists', progressDetail: {} });
      else if (outcome.kind === 'mounted')
        show({ status: `Mounted from ${outcome.from}`, progressDetail: {} });
      else show({ status: 'Pushed', progressDetail: {} });
    });
  }

  /** Pushes the content of an index: first the blobs, then the manifests that refer to them. */
  async below(
    { others }: Required<IndexRecord>,
    manifest: ManifestRecord,
    lease: Lease,
    signal: AbortSignal,
  ): Promise<void> {
    const { content } = this.#context.storage;
    const { blobs, manifests } = blobsAndManifests(others);
    for (const { digest } of others) lease.hold(digest);
    for (const { digest } of blobs)
      await this.blob({ digest, size: content.sizeOf(digest) ?? 0 }, shortId(digest), signal);
    for (const { digest, mediaType } of [manifest, ...manifests])
      await this.manifest(await content.read(digest, manifestBytesMax), mediaType, digest);
  }

  async manifest(bytes: Buffer, mediaType: string, reference: string): Promise<void> {
    await this.#client.putManifest(reference, bytes, mediaType);
  }
}

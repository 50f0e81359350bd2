/** A registry's repository as a store for content other than this node's images, such as build caches and indexes. */
import type { Digest } from '#libs/model';
import { Readable } from 'node:stream';
import { digestOf } from '../content/digest.js';
import type { ContentDescriptor, ContentSource, ContentTarget } from '../content/external-content.js';
import type { RegistryAuth } from '../contract.js';
import type { Reference } from '../reference/reference.js';
import { RegistryClient } from './client.js';
import { retriesOf, type RegistryContext } from './context.js';
import { registryEndpoint, type Endpoint } from './endpoint.js';
import { fromMirrorsFirst } from './mirrors.js';
import { uploadBlob } from './upload.js';

/** The maximum number of repositories to try mounting a blob from before uploading it. */
export const mountsMax = 3;

export interface RepositoryRequest {
  reference: Reference;
  auth?: RegistryAuth | undefined;
  signal?: AbortSignal | undefined;
  /** If not set, the repository is opened read-only. */
  writes?: boolean;
  /** Docker Hub uses a separate scope for plugins. */
  isPlugin?: boolean;
}

export async function openRepository(
  context: RegistryContext,
  request: RepositoryRequest,
): Promise<ContentSource & ContentTarget> {
  return repositoryAt(context, await registryEndpoint(context, request.reference, request.signal), request);
}

/** Tries `read` on each mirror, and then on the registry. */
export function readRepository<Found>(
  context: RegistryContext,
  request: RepositoryRequest,
  read: (source: ContentSource) => Promise<Found>,
): Promise<Found> {
  const ask = (endpoint: Endpoint): Promise<Found> => read(repositoryAt(context, endpoint, request));
  return fromMirrorsFirst(context, request.reference, ask, request.signal);
}

function repositoryAt(
  context: RegistryContext,
  endpoint: Endpoint,
  { reference, auth, signal, writes = false, isPlugin = false }: RepositoryRequest,
): Repository {
  const scopes =
    writes || isPlugin
      ? [`repository${isPlugin ? '(plugin)' : ''}:${reference.path}:${writes ? 'pull,push' : 'pull'}`]
      : undefined;
  const client = new RegistryClient({
    endpoint,
    reference,
    auth,
    ...retriesOf(context),
    signal,
    scopes,
  });
  return new Repository(context, reference, client);
}

class Repository implements ContentSource, ContentTarget {
  readonly #context: RegistryContext;
  readonly #reference: Reference;
  readonly #client: RegistryClient;

  constructor(context: RegistryContext, reference: Reference, client: RegistryClient) {
    this.#context = context;
    this.#reference = reference;
    this.#client = client;
  }

  async document(reference: string): Promise<Buffer> {
    return (await this.#client.manifest(reference)).bytes;
  }

  async *blob(digest: Digest): AsyncGenerator<Buffer> {
    yield* (await this.#client.openBlob(digest, 0)).body;
  }

  async putBlob(
    { digest }: Pick<ContentDescriptor, 'digest'>,
    read: () => AsyncIterable<Buffer>,
  ): Promise<void> {
    await uploadBlob({
      client: this.#client,
      digest,
      mountFrom: this.#context.storage.catalog.repositoriesWith(digest, this.#reference).slice(0, mountsMax),
      read: () => Readable.from(read(), { objectMode: false }),
      onProgress: () => undefined,
    });
  }

  async putDocument(bytes: Buffer, mediaType: string, tag?: string): Promise<void> {
    await this.#client.putManifest(tag ?? digestOf(bytes), bytes, mediaType);
  }
}

/** A registry's repository as a store for content other than this node's images, such as build caches and indexes. */
import { Readable } from 'node:stream';
import { digestOf } from '../content/digest.js';
import type { ContentSource, ContentTarget } from '../content/external-content.js';
import type { RegistryAuth } from '../contract.js';
import type { Reference } from '../reference/reference.js';
import { clientFor, type RegistryContext } from './context.js';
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
): ContentSource & ContentTarget {
  const scopes =
    writes || isPlugin
      ? [`repository${isPlugin ? '(plugin)' : ''}:${reference.path}:${writes ? 'pull,push' : 'pull'}`]
      : undefined;
  const client = clientFor(context, endpoint, { reference, auth, signal, scopes });
  return {
    document: async (name) => (await client.manifest(name)).bytes,
    async *blob(digest) {
      yield* (await client.openBlob(digest, 0)).body;
    },
    async putBlob({ digest }, read) {
      await uploadBlob({
        client,
        digest,
        mountFrom: context.storage.catalog.repositoriesWith(digest, reference).slice(0, mountsMax),
        read: () => Readable.from(read(), { objectMode: false }),
        onProgress: () => undefined,
      });
    },
    putDocument: (bytes, mediaType, tag) => client.putManifest(tag ?? digestOf(bytes), bytes, mediaType),
  };
}

/** Serves this node's images to other nodes, with the pull side of the OCI distribution protocol. */
import type { ApiRequest, ApiResponse, Route } from '#libs/docker-api';
import { isDigest, originHeader, privateHeader, type ImageStore } from '#libs/images';
import { EnxameError, invalidArgument, type Digest } from '#libs/model';
import { pipeline } from 'node:stream/promises';
import type { ClusterAccess } from '../../node/cluster-access.js';

const defaultDomain = 'docker.io';
const manifestTypes =
  /^application\/vnd\.(?:oci\.image\.(?:manifest|index)\.v1|docker\.distribution\.manifest(?:\.list)?\.v2)\+json$/;

export interface DistributionDependencies {
  images: Pick<ImageStore, 'resolve' | 'readBlob' | 'privateNamesOf'>;
  cluster: Pick<ClusterAccess, 'imageAccess'>;
}

export function distributionRoutes(deps: DistributionDependencies): Route[] {
  const ping = async (request: ApiRequest, response: ApiResponse): Promise<void> => {
    await mayFetch(deps, request, undefined);
    response.json(200, {});
  };
  const manifests = (request: ApiRequest, response: ApiResponse): Promise<void> =>
    sendManifest(deps, request, response);
  const blobs = (request: ApiRequest, response: ApiResponse): Promise<void> => {
    const digest = request.params['digest'] ?? '';
    return send(deps, request, response, isDigest(digest) ? digest : undefined, {});
  };
  return [
    { method: 'GET', path: '/v2/', handler: ping },
    { method: 'GET', path: '/v2/:name+/manifests/:reference', handler: manifests },
    { method: 'HEAD', path: '/v2/:name+/manifests/:reference', handler: manifests },
    { method: 'GET', path: '/v2/:name+/blobs/:digest', handler: blobs },
    { method: 'HEAD', path: '/v2/:name+/blobs/:digest', handler: blobs },
  ];
}

/**
 * Returns false for a private image that no task of the calling node uses, and throws if that node has been removed.
 * The leader is asked about every caller except a manager, because a removed node still has a valid certificate.
 */
async function mayFetch(
  { cluster }: DistributionDependencies,
  { caller }: ApiRequest,
  privateNames: string[] | undefined,
): Promise<boolean> {
  if (caller.kind === 'local' || caller.role === 'manager') return true;
  const { nodeId } = caller;
  const access = await cluster.imageAccess(nodeId, privateNames ?? []);
  if (access === undefined) {
    throw new EnxameError(
      'unavailable',
      `cannot authorize node ${nodeId} to pull images: the node that serves them is not connected to the cluster's leader`,
    );
  }
  if (!access.isMember) throw new EnxameError('forbidden', `node ${nodeId} is not part of this cluster`);
  return privateNames === undefined || access.hasTask;
}

async function sendManifest(
  deps: DistributionDependencies,
  request: ApiRequest,
  response: ApiResponse,
): Promise<void> {
  const reference = request.params['reference'] ?? '';
  // `ns` names the image's registry, as in containerd's requests to mirrors.
  const repository = `${request.query.get('ns') ?? defaultDomain}/${request.params['name'] ?? ''}`;
  const named = deps.images.resolve(`${repository}${isDigest(reference) ? '@' : ':'}${reference}`);
  const digest = named?.digest ?? (isDigest(reference) ? reference : undefined);
  await send(deps, request, response, digest, { manifest: true, origin: named?.origin });
}

async function send(
  deps: DistributionDependencies,
  request: ApiRequest,
  response: ApiResponse,
  digest: Digest | undefined,
  options: { manifest?: boolean; origin?: string },
): Promise<void> {
  const from = rangeStartOf(request);
  const privateNames = digest && deps.images.privateNamesOf(digest);
  // A denial looks like a missing image, so that the caller falls back to the registry.
  const isAllowed = await mayFetch(deps, request, privateNames);
  const blob = digest === undefined || !isAllowed ? undefined : deps.images.readBlob(digest, from);
  if (
    digest === undefined ||
    blob === undefined ||
    (options.manifest === true && !manifestTypes.test(blob.mediaType))
  ) {
    blob?.stream.destroy();
    const code = options.manifest === true ? 'MANIFEST_UNKNOWN' : 'BLOB_UNKNOWN';
    response.json(404, {
      errors: [{ code, message: `${code.toLowerCase().replace('_', ' ')} on this node` }],
    });
    return;
  }
  if (from > 0 && from >= blob.sizeBytes) {
    blob.stream.destroy();
    throw invalidArgument(`the requested range starts past the end of the blob (${blob.sizeBytes} bytes)`);
  }
  const headers: Record<string, string> = {
    'Content-Type': blob.mediaType,
    'Content-Length': String(blob.sizeBytes - from),
    'Docker-Content-Digest': digest,
    'Accept-Ranges': 'bytes',
    [privateHeader]: String(privateNames !== undefined),
    ...(from > 0 ? { 'Content-Range': `bytes ${from}-${blob.sizeBytes - 1}/${blob.sizeBytes}` } : {}),
    ...(options.origin === undefined ? {} : { [originHeader]: options.origin }),
  };
  if (request.method === 'HEAD') {
    blob.stream.destroy();
    response.empty(200, headers);
    return;
  }
  try {
    await pipeline(blob.stream, response.stream(from > 0 ? 206 : 200, headers), { signal: request.signal });
  } catch (error) {
    // The response head has been sent, so an error can only truncate the body. The reader checks the digest and length.
    if (!request.signal.aborted) throw error;
  }
}

/** `bytes=N-`, the only range a resumed download asks for; others are ignored, as the protocol allows. */
function rangeStartOf(request: ApiRequest): number {
  const match = /^bytes=(\d{1,15})-$/.exec(request.headers.range ?? '');
  return match === null ? 0 : Number(match[1]);
}

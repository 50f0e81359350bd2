/** Resolves a name to its present digest in the registry: for `service create`, which pins it. */
import { EnxameError, type Digest } from '#libs/model';
import { configBytesMax, parseManifest } from '../content/manifest.js';
import { parseImageConfig } from '../content/image-config.js';
import type { PeerSource, RegistryAuth } from '../contract.js';
import { familiarString, type Reference } from '../reference/reference.js';
import { peerEndpoint } from './endpoint.js';
import { fromMirrorsFirst } from './mirrors.js';
import type { FetchedManifest, RegistryClient } from './client.js';
import { clientFor, type RegistryContext } from './context.js';
import { referenceSuffix } from './pull.js';

export interface RemoteDescription {
  mediaType: string;
  digest: Digest;
  size: number;
  platforms: { architecture: string; os: string; variant?: string }[];
}

/** Asks the mirrors first, then the registry. */
export async function describeRemote(
  context: RegistryContext,
  { reference, auth }: { reference: Reference; auth?: RegistryAuth | undefined },
): Promise<RemoteDescription> {
  return fromMirrorsFirst(context, reference, async (endpoint) => {
    const client = clientFor(context, endpoint, { reference, auth });
    return describe(client, await client.manifest(referenceSuffix(reference)));
  });
}

/** Describes a pinned reference from this node's store. Undefined if the image is missing or came from a registry. */
export async function describeLocal(
  { storage: { catalog, content } }: RegistryContext,
  pinned: string,
): Promise<RemoteDescription | undefined> {
  const name = catalog.nameOf(pinned);
  const image = name && catalog.get(name.imageId);
  if (name === undefined || image === undefined || name.origin !== 'local') return undefined;
  const bytes = await content.read(name.digest, Number.MAX_SAFE_INTEGER);
  const { mediaType } = parseManifest(bytes, catalog.mediaTypeOf(name.digest));
  const platforms = [{ architecture: image.architecture, os: image.os }];
  return { mediaType, digest: name.digest, size: bytes.length, platforms };
}

/** Like `describeLocal`, but asks other nodes. Ignores nodes whose copy came from a registry. */
export async function describeAtPeers(
  context: RegistryContext,
  { reference, peers }: { reference: Reference; peers: readonly PeerSource[] },
): Promise<RemoteDescription | undefined> {
  for (const peer of peers) {
    const endpoint = peerEndpoint(peer, reference, context);
    try {
      const client = clientFor(context, endpoint, { reference });
      const manifest = await client.manifest(referenceSuffix(reference));
      if (manifest.origin === 'local') return await describe(client, manifest);
    } catch (error) {
      if (!(error instanceof EnxameError && error.code === 'not-found'))
        context.log(`cannot query ${peer.baseUrl} for ${familiarString(reference)}`, error);
    } finally {
      await endpoint.close();
    }
  }
  return undefined;
}

async function describe(client: RegistryClient, manifest: FetchedManifest): Promise<RemoteDescription> {
  const { bytes, digest, mediaType } = manifest;
  const document = parseManifest(bytes, mediaType);
  const common = { mediaType: document.mediaType, digest, size: bytes.length };
  if (document.kind === 'index') {
    const platforms = document.manifests.flatMap(({ platform }) => platform ?? []);
    // Skip attestations, which are listed as images for the platform unknown/unknown.
    return { ...common, platforms: platforms.filter(({ os }) => os !== 'unknown') };
  }
  const config = parseImageConfig(await client.smallBlob(document.config.digest, configBytesMax));
  return { ...common, platforms: [{ architecture: config.architecture, os: config.os }] };
}

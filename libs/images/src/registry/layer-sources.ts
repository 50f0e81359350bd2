/** Fetches a layer from a peer that has it, from the URLs in its manifest, or from its registry. */
import { EnxameError } from '#libs/model';
import { isForeign, type Descriptor } from '../content/manifest.js';
import type { Progress } from '../contract.js';
import type { RegistryClient } from './client.js';
import { downloadBlob, type DownloadOptions } from './download.js';
import { retriesOf, type RegistryContext } from './context.js';
import { isFullDisk } from './mirrors.js';

const progressPeriodMs = 100;
/** An interrupted download from a peer is resumed once. After that, the next peer or the registry is tried. */
const peerAttemptsMax = 2;

/** Clients to ask. */
export interface LayerSources {
  client: RegistryClient;
  /** The peers to ask first. One that fails for any reason other than a missing layer is removed. */
  sharing: Set<RegistryClient>;
}

export type FetchUse = Required<Pick<DownloadOptions, 'signal' | 'readAlong'>> & {
  progress: (line: Progress) => void;
};

/** Downloads a layer's blob into the content store. Rejects with the registry's last error. */
export async function fetchBlob(
  context: RegistryContext,
  { client, sharing }: LayerSources,
  layer: Descriptor,
  use: FetchUse,
): Promise<void> {
  for (const peer of sharing) {
    const failure = await attempt(fromClient(context, peer, layer, use), use);
    if (failure === undefined) return;
    if (failure instanceof EnxameError && failure.code === 'not-found') continue;
    sharing.delete(peer);
    context.log(`cannot fetch layer ${layer.digest} from ${peer.endpoint.baseUrl}`, failure);
  }
  for (const url of isForeign(layer) ? webUrls(layer) : []) {
    const own = client.withSignal(use.signal);
    const options = fromClient(context, client, layer, use);
    const failure = await attempt({ ...options, open: (from) => own.openUrl(url, from) }, use);
    if (failure === undefined) return;
    context.log(`cannot fetch layer ${layer.digest} from ${url.split('?')[0]}`, failure);
  }
  await downloadBlob(fromClient(context, client, layer, use));
}

function webUrls({ urls = [] }: Descriptor): string[] {
  return urls.filter((url) => URL.canParse(url) && ['http:', 'https:'].includes(new URL(url).protocol));
}

/** Returns undefined on success, or the error if another source might succeed. Throws other errors. */
async function attempt(options: DownloadOptions, { signal }: FetchUse): Promise<unknown> {
  try {
    await downloadBlob(options);
    return undefined;
  } catch (error) {
    if (signal.aborted || isFullDisk(error)) throw error;
    return error;
  }
}

function fromClient(
  context: RegistryContext,
  given: RegistryClient,
  layer: Descriptor,
  { signal, readAlong, progress }: FetchUse,
): DownloadOptions {
  const { storage } = context;
  const client = given.withSignal(signal);
  const isPeer = client.endpoint.kind === 'peer';
  let shownAtMs = 0;
  return {
    open: (from) => client.openBlob(layer.digest, from),
    bytesPerSecondMin: client.endpoint.bytesPerSecondMin,
    content: storage.content,
    blob: layer,
    ...retriesOf(context),
    ...(isPeer ? { attemptsMax: peerAttemptsMax } : {}),
    nowMs: storage.nowMs,
    signal,
    readAlong,
    onProgress: (current) => {
      if (storage.nowMs() - shownAtMs < progressPeriodMs) return;
      shownAtMs = storage.nowMs();
      const id = layer.digest.slice(7, 19);
      progress({ status: 'Downloading', progressDetail: { current, total: layer.size }, id });
    },
  };
}

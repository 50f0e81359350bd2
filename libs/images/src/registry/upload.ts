/**
 * Brings one blob into a registry: not at all when it is there, by a mount when a neighbour has it, else by bytes. These go
 * as Docker sends them, in one stream without a range, which is what every registry takes: some have no second piece,
 * others refuse a range or miscount it.
 */
import { EnxameError, type Digest } from '#libs/model';
import { Readable } from 'node:stream';
import { headerOf, type Answer } from '../outbound/exchange.js';
import { keptSecure } from './auth.js';
import type { RegistryClient } from './client.js';

export interface UploadOptions {
  client: RegistryClient;
  digest: Digest;
  /** Repositories of the same registry that are known to hold the blob. */
  mountFrom: readonly string[];
  /** All its bytes, each time anew. */
  read(): Readable;
  onProgress(currentBytes: number): void;
}

export type UploadOutcome = { kind: 'exists' } | { kind: 'mounted'; from: string } | { kind: 'pushed' };

export async function uploadBlob(options: UploadOptions): Promise<UploadOutcome> {
  const { client, digest } = options;
  if (await isThere(client, digest)) return { kind: 'exists' };
  const begun = await mount(options);
  if (begun.kind === 'mounted') return begun;
  let { session } = begun;
  let attempts = 0;
  await client.retried(async () => {
    // An answer may have been lost on its way here after all had gone well.
    if (attempts++ > 0 && (await isThere(client, digest))) return;
    const place = session ?? (await begin(client, client.uploadsUrl()));
    // A failed upload is begun anew: few registries know how far it came.
    session = undefined;
    await transfer(options, place);
  });
  return { kind: 'pushed' };
}

/** Whether the registry has the blob. False when it cannot say: then it is uploaded. */
async function isThere(client: RegistryClient, digest: Digest): Promise<boolean> {
  try {
    const answer = await client.send('HEAD', client.blobUrl(digest), {});
    await answer.body.dump();
    return answer.statusCode === 200;
  } catch (error) {
    client.throwIfAborted();
    // A failing registry is reported by the upload.
    if (error instanceof EnxameError) return false;
    throw error;
  }
}

/** A registry that does not mount begins an upload, which is then used, or refuses, which is no reason not to push. */
async function mount({
  client,
  digest,
  mountFrom,
}: UploadOptions): Promise<{ kind: 'mounted'; from: string } | { kind: 'begun'; session?: URL }> {
  for (const from of mountFrom) {
    const url = new URL(client.uploadsUrl());
    url.searchParams.set('mount', digest);
    url.searchParams.set('from', from);
    try {
      const answer = await client
        .withScopes([`repository:${from}:pull`])
        .send('POST', url.href, { 'content-length': '0' });
      await answer.body.dump();
      if (answer.statusCode === 201) return { kind: 'mounted', from };
      if (answer.statusCode === 202) return { kind: 'begun', session: placeOf(client, answer) };
    } catch (error) {
      client.throwIfAborted();
      if (!(error instanceof EnxameError)) throw error;
    }
  }
  return { kind: 'begun' };
}

async function begin(client: RegistryClient, url: string): Promise<URL> {
  const answer = await client.send('POST', url, { 'content-length': '0' });
  await client.expect(answer, [202]);
  await answer.body.dump();
  return placeOf(client, answer);
}

/** Where the next request of an upload goes; it stays with the registry unless the registry sends it elsewhere. */
function placeOf(client: RegistryClient, answer: Answer): URL {
  const location = headerOf(answer, 'location') ?? '';
  const { baseUrl } = client.endpoint;
  if (location !== '' && URL.canParse(location, baseUrl)) {
    return keptSecure(new URL(location, baseUrl), new URL(baseUrl));
  }
  throw new EnxameError(
    'unavailable',
    `the registry returned no valid upload location: ${JSON.stringify(location)}`,
  );
}

async function transfer({ client, digest, read, onProgress }: UploadOptions, place: URL): Promise<void> {
  const type = { 'content-type': 'application/octet-stream' };
  const sent = await client.send('PATCH', place.href, type, () => counted(read(), onProgress));
  await client.expect(sent, [200, 201, 202, 204]);
  await sent.body.dump();
  const end = headerOf(sent, 'location') === undefined ? new URL(place) : placeOf(client, sent);
  end.searchParams.set('digest', digest);
  const answer = await client.send('PUT', end.href, { 'content-length': '0' });
  await client.expect(answer, [200, 201, 202, 204]);
  await answer.body.dump();
}

function counted(bytes: Readable, onProgress: (currentBytes: number) => void): Readable {
  async function* each(): AsyncGenerator<Buffer> {
    let currentBytes = 0;
    for await (const chunk of bytes as AsyncIterable<Buffer>) {
      currentBytes += chunk.length;
      onProgress(currentBytes);
      yield chunk;
    }
  }
  return Readable.from(each(), { objectMode: false });
}

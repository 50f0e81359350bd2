/**
 * Uploads one blob to a registry. Skips it if the registry has it, and mounts it if another repository there has it.
 * Otherwise sends it as Docker does, in one stream without a range, which every registry accepts: some do not support a
 * second chunk, and others reject or miscount ranges.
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
  /** Opens a new stream of the whole blob on each call. */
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
    // The previous attempt may have succeeded even though its response was lost.
    if (attempts++ > 0 && (await isThere(client, digest))) return;
    const place = session ?? (await begin(client, client.uploadsUrl()));
    // A failed upload restarts from the beginning, because few registries can resume one.
    session = undefined;
    await transfer(options, place);
  });
  return { kind: 'pushed' };
}

/** Returns true if the registry has the blob. Returns false on errors, so that the blob is uploaded. */
async function isThere(client: RegistryClient, digest: Digest): Promise<boolean> {
  try {
    const answer = await client.send('HEAD', client.blobUrl(digest), {});
    await answer.body.dump();
    return answer.statusCode === 200;
  } catch (error) {
    client.throwIfAborted();
    // If the registry is failing, the upload that follows reports that.
    if (error instanceof EnxameError) return false;
    throw error;
  }
}

/**
 * Tries to mount the blob. A registry that does not mount it either starts an upload, which is then used, or refuses,
 * which does not fail the push.
 */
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

/** Returns the URL for an upload's next request, from the `Location` header, resolved against the registry's URL. */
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

/** Fetches a build context from a URL: a git repository, an archive or a Dockerfile. */
import { digestOf, tarOfFile, type SourceTree } from '#libs/images';
import { invalidArgument } from '#libs/model';
import { Readable } from 'node:stream';
import { downloadFor, isUrl, shownUrl } from './download.js';
import { fetchRepository, gitPlaceOf, type FetchParts } from './repository.js';

export function sha256Of(bytes: Buffer): string {
  return digestOf(bytes).slice('sha256:'.length);
}

export interface RemoteContext {
  files: SourceTree;
  /** The context is a single file, taken as `Dockerfile`. */
  isDockerfile: boolean;
}

export async function fetchContext(parts: FetchParts, remote: string): Promise<RemoteContext> {
  const { work, outbound, signal, onSource } = parts;
  const place = gitPlaceOf(remote);
  if (place !== undefined)
    return { files: await fetchRepository(parts, place, { uri: remote }), isDockerfile: false };
  if (!isUrl(remote)) {
    throw invalidArgument(`the remote context is not a valid URL: ${shownUrl(remote)}`);
  }
  const { bytes, contentType } = await downloadFor(
    `error downloading remote context ${shownUrl(remote)}`,
    outbound,
    remote,
    signal,
  );
  onSource?.({ uri: remote, digest: { sha256: sha256Of(bytes) } });
  const isDockerfile = contentType.startsWith('text/plain');
  const tar = isDockerfile ? tarOfFile('Dockerfile', bytes) : bytes;
  const files = await work.sourceTree(work.unpacked(Readable.from([tar]), 'the build context'));
  return { files, isDockerfile };
}

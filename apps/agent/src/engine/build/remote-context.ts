/** Fetches a build context from a URL: a git repository, an archive or a Dockerfile. */
import { digestOf, tarOfFile, type ImageWork, type Outbound, type SourceTree } from '#libs/images';
import { EnxameError } from '#libs/model';
import { Readable } from 'node:stream';
import { downloadFor, isUrl, shownUrl } from './download.js';
import { fetchRepository, gitPlaceOf, type RepositoryKeys } from './repository.js';

export function sha256Of(bytes: Buffer): string {
  return digestOf(bytes).slice('sha256:'.length);
}

export interface RemoteContext {
  files: SourceTree;
  /** The context is a single file, taken as `Dockerfile`. */
  isDockerfile: boolean;
}

/** A source that a build fetched, other than an image from a registry. */
export interface FetchedSource {
  uri: string;
  digest: Readonly<Record<string, string>>;
}

export interface FetchParts {
  work: ImageWork;
  outbound: Outbound;
  onSource?(source: FetchedSource): void;
  /** Provides the credentials for private repositories. */
  client?: RepositoryKeys;
}

export async function fetchContext(
  { work, outbound, onSource, client }: FetchParts,
  remote: string,
  signal: AbortSignal,
): Promise<RemoteContext> {
  const place = gitPlaceOf(remote);
  if (place !== undefined) {
    const onCommit = (sha1: string): void => onSource?.({ uri: remote, digest: { sha1 } });
    const files = await fetchRepository(work, place, { outbound, signal, onCommit, client });
    return { files, isDockerfile: false };
  }
  if (!isUrl(remote)) {
    throw new EnxameError('invalid-argument', `the remote context is not a valid URL: ${shownUrl(remote)}`);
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

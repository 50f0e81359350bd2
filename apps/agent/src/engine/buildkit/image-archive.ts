/** Writes a build's result as an archive: an OCI layout, optionally with the legacy files that `docker load` reads. */
import {
  canonicalString,
  familiarString,
  parseReference,
  tarEnd,
  tarFile,
  tarHeader,
  tarPadding,
  type ImageWork,
} from '#libs/images';
import type { Digest } from '#libs/model';
import type { ImageContent } from './image-content.js';

const pathOf = (digest: Digest): string => `blobs/sha256/${digest.slice('sha256:'.length)}`;

export interface ArchiveOptions {
  /** Familiar names with a tag. */
  names: readonly string[];
  /** Adds the image list of Docker's archive format. */
  isDocker: boolean;
  createdAtMs: number;
}

export async function* archiveOf(
  work: Pick<ImageWork, 'readBlob'>,
  content: ImageContent,
  { names, isDocker, createdAtMs }: ArchiveOptions,
): AsyncGenerator<Buffer> {
  const { root, manifests, blobs, own } = content;
  const documents = [root, ...manifests].map(({ described }) => described);
  const all = new Map([...blobs, ...documents].map(({ digest, size }) => [digest, size]));
  for (const name of ['blobs/', 'blobs/sha256/'])
    yield tarHeader({ name, type: 'folder', mode: 0o755, sizeBytes: 0 });
  for (const [digest, sizeBytes] of [...all].sort(([a], [b]) => (a < b ? -1 : 1))) {
    yield tarHeader({ name: pathOf(digest), sizeBytes });
    yield* work.readBlob(digest) as AsyncIterable<Buffer>;
    yield tarPadding(sizeBytes);
  }
  const created = new Date(createdAtMs).toISOString();
  const described = { ...root.described, annotations: { 'org.opencontainers.image.created': created } };
  const named = names.map((name) => ({
    ...described,
    annotations: {
      ...described.annotations,
      'io.containerd.image.name': canonicalString(parseReference(name)),
      'org.opencontainers.image.ref.name': parseReference(name).tag ?? 'latest',
    },
  }));
  const index = {
    schemaVersion: 2,
    mediaType: 'application/vnd.oci.image.index.v1+json',
    manifests: named.length === 0 ? [described] : named,
  };
  const json = (name: string, document: unknown): Buffer =>
    tarFile(name, Buffer.from(JSON.stringify(document)));
  yield json('index.json', index);
  if (isDocker) {
    const Config = pathOf(own.image as string as Digest);
    const RepoTags = names.map((name) => familiarString(parseReference(name)));
    yield json('manifest.json', [
      { Config, RepoTags, Layers: own.layers.map(({ digest }) => pathOf(digest)) },
    ]);
  }
  yield json('oci-layout', { imageLayoutVersion: '1.0.0' });
  yield tarEnd;
}

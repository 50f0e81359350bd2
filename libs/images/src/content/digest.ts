/** Digests that name content. Pure. */
import type { Digest } from '#libs/model';
import { createHash } from 'node:crypto';

export function digestOf(content: Uint8Array | string): Digest {
  return `sha256:${createHash('sha256').update(content).digest('hex')}` as Digest;
}

export function hexOf(digest: string): string {
  return digest.slice('sha256:'.length);
}

/** The path of a blob in an OCI layout. */
export const blobName = (digest: Digest): string => `blobs/sha256/${hexOf(digest)}`;

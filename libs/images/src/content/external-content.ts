/** External stores of content addressed by digest, such as a registry's repository or a client's directory. */
import type { Digest } from '#libs/model';
import type { Platform } from './platform.js';

/** A reference to content (image-spec, "Content Descriptors"). */
export interface ContentDescriptor {
  mediaType: string;
  digest: Digest;
  size: number;
  platform?: Platform;
  annotations?: Record<string, string>;
}

export interface ContentSource {
  /** Returns an index or manifest by digest, or by tag if the source has tags. */
  document(reference: string): Promise<Buffer>;
  blob(digest: Digest): AsyncIterable<Buffer>;
}

export interface ContentTarget {
  /** Sends a blob unless the target has it. Each call of `read` must start again from the first byte. */
  putBlob(blob: Pick<ContentDescriptor, 'digest' | 'size'>, read: () => AsyncIterable<Buffer>): Promise<void>;
  /**
   * Stores an index or manifest. Call it after storing everything that the document refers to. Without a tag, it is
   * addressed only by digest.
   */
  putDocument(bytes: Buffer, mediaType: string, tag?: string): Promise<void>;
}

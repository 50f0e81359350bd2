/**
 * Collects the files of an image archive, which may come in any order. Large files go to the content store, and small
 * ones stay in memory.
 */
import type { Platform } from '../content/platform.js';
import { EnxameError, type Digest } from '#libs/model';
import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import type { ContentStore } from '../content/content-store.js';
import { digestOf } from '../content/digest.js';
import { decompress, detectCompression } from '../content/decompress.js';
import type { Lease } from '../content/leases.js';
import { mediaTypes } from '../content/manifest.js';
import { readArchive } from './tar-reader.js';

/** Files up to this size stay in memory until it is known which ones are needed. */
const heldFileBytesMax = 64 * 1024;
const heldBytesMax = 32 * 1024 * 1024;

export function invalid(message: string, cause?: unknown): EnxameError {
  return new EnxameError('invalid-argument', `invalid image archive: ${message}`, { cause });
}

type Stored = { digest: Digest; size: number; bytes?: Buffer };

export class ArchiveFiles {
  readonly #files = new Map<string, Stored>();
  readonly #links = new Map<string, string>();
  #heldBytes = 0;
  readonly #content: ContentStore;
  readonly #lease: Lease;

  /** `platform` selects the image from an index. */
  constructor(
    content: ContentStore,
    lease: Lease,
    readonly platform: Platform,
  ) {
    this.#content = content;
    this.#lease = lease;
  }

  async readAll(source: AsyncIterable<Buffer>): Promise<void> {
    for await (const member of readArchive(decompress(source, 'the image archive'))) {
      if (member.type === 'file') {
        this.#files.set(member.name, await this.#take(member.name, member.sizeBytes, member.content));
      } else if (member.type === 'link') {
        this.#links.set(member.name, posix.normalize(member.link));
      } else if (member.type === 'symlink') {
        this.#links.set(member.name, posix.join(posix.dirname(member.name), member.link));
      }
    }
  }

  async #take(name: string, sizeBytes: number, source: AsyncIterable<Buffer>): Promise<Stored> {
    const named = /(?:^|\/)blobs\/sha256\/([a-f0-9]{64})$/.exec(name)?.[1];
    const expected = named === undefined ? undefined : (`sha256:${named}` as Digest);
    // A stored blob has already been verified, so skip the archive's copy.
    if (expected !== undefined && this.#content.sizeOf(expected) === sizeBytes) {
      this.#lease.hold(expected);
      for await (const _chunk of source) continue;
      return { digest: expected, size: sizeBytes };
    }
    const stored = await this.#store(sizeBytes, source);
    if (expected !== undefined && stored.digest !== expected) {
      throw invalid(`${name} does not match its digest: the actual digest of the file is ${stored.digest}`);
    }
    return stored;
  }

  async #store(sizeBytes: number, source: AsyncIterable<Buffer>): Promise<Stored> {
    if (sizeBytes <= heldFileBytesMax && this.#heldBytes + sizeBytes <= heldBytesMax) {
      const chunks: Buffer[] = [];
      for await (const chunk of source) chunks.push(chunk);
      const bytes = Buffer.concat(chunks);
      this.#heldBytes += bytes.length;
      return { digest: digestOf(bytes), size: bytes.length, bytes };
    }
    return this.#content.write(source, this.#lease);
  }

  has(name: string): boolean {
    return this.#files.has(name);
  }

  names(): string[] {
    return [...this.#files.keys()];
  }

  /** Follows links inside the archive. */
  #find(name: string): Stored {
    let at = posix.normalize(name);
    for (let hops = 0; hops < 8; hops++) {
      const file = this.#files.get(at);
      if (file !== undefined) return file;
      const target = this.#links.get(at);
      if (target === undefined) break;
      at = target;
    }
    throw invalid(`it does not contain ${name}`);
  }

  async read(name: string, bytesMax: number): Promise<Buffer> {
    const { digest, size, bytes } = this.#find(name);
    if (size > bytesMax) throw invalid(`${name} is too large: ${size} bytes (the limit is ${bytesMax})`);
    return bytes ?? this.#content.read(digest, bytesMax);
  }

  /** Puts a file into the content store, if it is not there yet. */
  async keep(name: string): Promise<{ digest: Digest; size: number }> {
    const { digest, size, bytes } = this.#find(name);
    this.#lease.hold(digest);
    if (bytes !== undefined) await this.#content.put(bytes);
    return { digest, size };
  }

  /** Stores a layer file, which may be compressed, and returns the digest of the uncompressed tar. */
  async plainDigest(name: string): Promise<Digest> {
    const { digest } = await this.keep(name);
    const hash = createHash('sha256');
    const content = this.#content.stream(digest) as AsyncIterable<Buffer>;
    for await (const chunk of decompress(content, name)) hash.update(chunk);
    return `sha256:${hash.digest('hex')}` as Digest;
  }

  /** Returns a layer file's media type, detected from its first bytes. */
  async layerMediaType(name: string): Promise<string> {
    const { digest, bytes } = this.#find(name);
    let start = bytes;
    if (start === undefined) {
      for await (const chunk of this.#content.stream(digest) as AsyncIterable<Buffer>) {
        start = chunk;
        break;
      }
    }
    const compression = detectCompression(start ?? Buffer.alloc(0));
    return compression === 'none' ? mediaTypes.ociLayer : `${mediaTypes.ociLayer}+${compression}`;
  }
}

/** Removes blobs and layers that nothing needs any more. */
import type { Digest } from '#libs/model';
import { Lease } from '../content/leases.js';
import type { ImageStorage } from './finish-image.js';

export class Garbage {
  readonly #storage: ImageStorage;
  readonly #leases = new Map<string, number>();

  constructor(storage: ImageStorage) {
    this.#storage = storage;
  }

  /** Leased content is protected. Pass the digests that the lease releases to `collect`. */
  lease(): Lease {
    return new Lease(this.#leases);
  }

  /** Runs `work` with a lease, and collects what it leaves unreferenced. */
  async withLease<T>(work: (lease: Lease) => Promise<T>): Promise<T> {
    const lease = this.lease();
    try {
      return await work(lease);
    } finally {
      await this.collect(lease.release());
    }
  }

  isLeased(digest: string): boolean {
    return this.#leases.has(digest);
  }

  /** Removes the candidates that are neither leased nor referenced, and returns them. */
  async collect(candidates: readonly string[]): Promise<Set<string>> {
    const { content, layers, catalog } = this.#storage;
    const gone = new Set<string>();
    for (const digest of candidates as readonly Digest[]) {
      // Check each one just before its removal, because a pull may have leased it while the previous one was being
      // removed.
      if (this.#leases.has(digest) || catalog.referenced().has(digest)) continue;
      const removals: Promise<void>[] = [];
      if (content.has(digest)) removals.push(content.remove(digest));
      if (layers.has(digest)) removals.push(layers.remove(digest));
      await Promise.all(removals);
      gone.add(digest);
    }
    return gone;
  }
}

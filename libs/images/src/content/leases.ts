/**
 * Protects the blobs and layers of images under construction from garbage collection, while no image refers to them
 * yet.
 */
export class Lease {
  readonly #held = new Set<string>();
  readonly #counts: Map<string, number>;

  /** `counts` is shared by all leases of a store: how many of them hold each digest. */
  constructor(counts: Map<string, number>) {
    this.#counts = counts;
  }

  hold(digest: string): void {
    if (this.#held.has(digest)) return;
    this.#held.add(digest);
    this.#counts.set(digest, (this.#counts.get(digest) ?? 0) + 1);
  }

  /** Returns the released digests, as candidates for garbage collection. */
  release(): string[] {
    for (const digest of this.#held) {
      const count = (this.#counts.get(digest) ?? 1) - 1;
      if (count === 0) this.#counts.delete(digest);
      else this.#counts.set(digest, count);
    }
    const digests = [...this.#held];
    this.#held.clear();
    return digests;
  }
}

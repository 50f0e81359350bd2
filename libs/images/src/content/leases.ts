/**
 * Protects the blobs and layers of images under construction from garbage collection, while no image refers to them
 * yet.
 */
export class Leases {
  readonly #counts = new Map<string, number>();

  isHeld(digest: string): boolean {
    return this.#counts.has(digest);
  }

  /** Opens a lease for one build, pull or load, which releases everything at once. */
  open(): Lease {
    return new Lease(this.#counts);
  }
}

export class Lease {
  readonly #held = new Set<string>();
  readonly #counts: Map<string, number>;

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

/** Tracks the total size of pending entries, in index order. */
export class WaitingBytes {
  total = 0;
  readonly #batches: { through: number; bytes: number }[] = [];

  /** Adds the size of a batch of entries that ends at `through`. */
  add(through: number, bytes: number): void {
    this.#batches.push({ through, bytes });
    this.total += bytes;
  }

  /** Removes the entries through `index`. */
  freeThrough(index: number): void {
    let done = 0;
    for (const { through, bytes } of this.#batches) {
      if (through > index) break;
      this.total -= bytes;
      done++;
    }
    this.#batches.splice(0, done);
  }
}

/** A binary heap whose first item can be re-sorted in place, for repeatedly picking the best of many candidates. */
export class Heap<T> {
  readonly #items: T[];
  readonly #goesBefore: (a: T, b: T) => boolean;

  /** `goesBefore` should be a total order, because items that tie come out in an arbitrary order. */
  constructor(items: readonly T[], goesBefore: (a: T, b: T) => boolean) {
    this.#items = [...items];
    this.#goesBefore = goesBefore;
    for (let at = (items.length >> 1) - 1; at >= 0; at--) this.#sink(at);
  }

  first(): T | undefined {
    return this.#items[0];
  }

  /** Call this when the first item may have moved later in the order. */
  firstChanged(): void {
    this.#sink(0);
  }

  removeFirst(): void {
    const last = this.#items.pop();
    if (last === undefined || this.#items.length === 0) return;
    this.#items[0] = last;
    this.#sink(0);
  }

  #sink(from: number): void {
    const items = this.#items;
    const sinking = items[from];
    if (sinking === undefined) return;
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      const left = items[child];
      if (left === undefined) break;
      let best = left;
      const right = items[child + 1];
      if (right !== undefined && this.#goesBefore(right, left)) {
        best = right;
        child++;
      }
      if (!this.#goesBefore(best, sinking)) break;
      items[at] = best;
      at = child;
    }
    items[at] = sinking;
  }
}

/**
 * The unacknowledged append requests to one member, as a ring buffer of their last indexes and sizes. An
 * acknowledgement of an index frees every request up to it, even if earlier responses were lost.
 *
 * The window shrinks when requests are lost or reordered, and grows again with each one that arrives. Otherwise every
 * response to an old request would trigger a whole window of new requests, each of which would trigger another.
 */
export class Inflights {
  readonly #lastIndexes: number[];
  readonly #sizes: number[];
  #start = 0;
  /** The number of requests that may currently be in flight. */
  #window: number;
  count = 0;
  bytes = 0;
  readonly #countMax: number;
  readonly #bytesMax: number;

  constructor(countMax: number, bytesMax: number) {
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;

    this.#lastIndexes = [];
    this.#sizes = [];
    this.#window = countMax;
  }

  /** The byte limit is checked before a request is added, so even a request over the limit can be sent. */
  get isFull(): boolean {
    return this.count >= this.#window || this.bytes >= this.#bytesMax;
  }

  add(lastIndex: number, bytes: number): void {
    if (this.isFull)
      throw new Error('internal error: the Raft leader has too many requests in flight to one member');
    const slot = (this.#start + this.count) % this.#countMax;
    this.#lastIndexes[slot] = lastIndex;
    this.#sizes[slot] = bytes;
    this.count++;
    this.bytes += bytes;
  }

  freeThrough(index: number): void {
    while (this.count > 0 && (this.#lastIndexes[this.#start] as number) <= index) {
      this.bytes -= this.#sizes[this.#start] as number;
      this.#start = (this.#start + 1) % this.#countMax;
      this.count--;
    }
  }

  narrow(): void {
    this.#window = Math.max(1, Math.floor(this.#window / 2));
  }

  widen(): void {
    this.#window = Math.min(this.#countMax, this.#window + 1);
  }

  clear(): void {
    this.#start = 0;
    this.count = 0;
    this.bytes = 0;
  }
}

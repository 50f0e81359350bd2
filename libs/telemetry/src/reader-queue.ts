/**
 * A reader's queue of live events. A slow reader loses the oldest events, instead of blocking the process or filling
 * its memory.
 */
export class ReaderQueue<T> {
  #items: T[] = [];
  #wake: (() => void) | undefined;
  #isClosed = false;
  readonly #itemsMax: number;
  readonly #onDrop: () => void;

  constructor(itemsMax: number, onDrop: () => void) {
    this.#itemsMax = itemsMax;
    this.#onDrop = onDrop;
  }

  push(item: T): void {
    if (this.#items.length >= this.#itemsMax) {
      this.#items.shift();
      this.#onDrop();
    }
    this.#items.push(item);
    this.#wake?.();
  }

  close(): void {
    this.#isClosed = true;
    this.#wake?.();
  }

  /** Waits for items and returns all that are queued. Returns undefined once the queue is closed. */
  async take(): Promise<T[] | undefined> {
    while (this.#items.length === 0 && !this.#isClosed) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = undefined;
    }
    if (this.#isClosed) return undefined;
    const taken = this.#items;
    this.#items = [];
    return taken;
  }
}

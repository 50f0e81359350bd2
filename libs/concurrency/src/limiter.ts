/** A semaphore: at most `limit` tasks run at once, and the others wait in arrival order. `limit` may be a function. */
export class Limiter {
  #running = 0;
  readonly #waiting: (() => void)[] = [];
  readonly #limit: () => number;

  constructor(limit: number | (() => number)) {
    this.#limit = typeof limit === 'number' ? () => limit : limit;
  }

  get isFull(): boolean {
    return this.#running >= this.#limit();
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    // If this call waits, the loop below increments `#running` for it when it wakes it.
    if (this.isFull) await new Promise<void>((fulfil) => this.#waiting.push(fulfil));
    else this.#running++;
    try {
      return await work();
    } finally {
      this.#running--;
      while (this.#waiting.length > 0 && !this.isFull) {
        this.#running++;
        this.#waiting.shift()!();
      }
    }
  }
}

/** Runs `work` for every item, at most `limit` at a time. */
export async function forEachLimited<T>(
  items: readonly T[],
  limit: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const queue = items.values();
  const workers = Array.from({ length: Math.min(limit, items.length) }, async () => {
    for (const item of queue) await work(item);
  });
  await Promise.all(workers);
}

/** Tracks concurrent uses of a resource, so that a caller can wait until it is no longer in use. */
export class Users {
  readonly #running = new Set<Promise<unknown>>();

  async use<T>(work: () => Promise<T>): Promise<T> {
    const running = work();
    this.#running.add(running);
    try {
      return await running;
    } finally {
      this.#running.delete(running);
    }
  }

  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.allSettled(this.#running);
  }
}

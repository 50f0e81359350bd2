/** Callers waiting for a container's next exit, and listeners for every exit. */
import type { ContainerExit } from '../contract.js';

export class EndListeners {
  #waiters: ((exit: ContainerExit) => void)[] = [];
  readonly #listeners = new Set<() => void>();

  /** Resolves with the next exit. */
  next(): Promise<ContainerExit> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  /** Calls the listener at every exit, until the returned function is called. */
  each(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  tell(exit: ContainerExit): void {
    for (const waiter of this.#waiters.splice(0)) waiter(exit);
    for (const listener of this.#listeners) listener();
  }
}

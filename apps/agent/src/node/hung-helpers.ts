/** Records when helper processes were killed because they hung, so that the cluster can report it as events. */
import type { Log } from '#libs/log';
import type { NodeDescription } from '#libs/model';

export class HungHelpers {
  description: Pick<NodeDescription, 'hungHelpers'> = {};
  readonly #log: Log;
  readonly #nowMs: () => number;
  #listener: (() => void) | undefined;

  constructor(log: Log, nowMs: () => number) {
    this.#log = log;
    this.#nowMs = nowMs;
  }

  note(name: 'HAProxy' | 'launcher'): void {
    this.#log('warn', 'a helper process has stopped answering; replacing it', { name });
    this.description = {
      hungHelpers: { ...this.description.hungHelpers, [name]: new Date(this.#nowMs()).toISOString() },
    };
    this.#listener?.();
  }

  /** There is one listener at a time: the session. Returns a function that stops watching. */
  watch(listener: () => void): () => void {
    this.#listener = listener;
    return () => {
      if (this.#listener === listener) this.#listener = undefined;
    };
  }
}

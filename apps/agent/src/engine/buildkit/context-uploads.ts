/** Build contexts that are uploaded in a separate request. The upload and its build are matched by the build ID. */
import { EventEmitter, once } from 'node:events';
import type { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';

export class ContextUploads {
  readonly #bodies = new Map<string, Readable>();
  readonly #arrivals = new EventEmitter().setMaxListeners(0);

  /** Resolves when the build has read the whole body. Rejects if the signal aborts first. */
  async give(build: string, body: Readable, signal: AbortSignal): Promise<void> {
    this.#bodies.set(build, body);
    this.#arrivals.emit(build);
    try {
      await finished(body, { writable: false, signal });
    } finally {
      this.#bodies.delete(build);
    }
  }

  async take(build: string, signal: AbortSignal): Promise<Readable> {
    const present = this.#bodies.get(build);
    if (present !== undefined) return present;
    await once(this.#arrivals, build, { signal });
    return this.#bodies.get(build) as Readable;
  }
}

/**
 * Reports when a container with the OOM killer disabled has used up its memory. Its processes then hang until memory is
 * freed, the limit is raised or they are killed, so its exit does not show the problem. Only cgroup v1 has such
 * containers.
 */
import { readKernelFile } from '../files/kernel-file.js';
import type { RuntimeClock } from '../options.js';

const intervalMs = 500;

export class MemoryWatch {
  readonly #clock: RuntimeClock;
  readonly #onFull: () => void;
  #cancel: (() => void) | undefined;
  #isFull = false;

  constructor(clock: RuntimeClock, onFull: () => void) {
    this.#clock = clock;
    this.#onFull = onFull;
  }

  /** `file`: the `memory.oom_control` of its cgroup. */
  start(file: string): void {
    this.stop();
    this.#cancel = this.#clock.setTimeout(() => this.#look(file), intervalMs);
  }

  #look(file: string): void {
    const isFull = readKernelFile(file).includes('under_oom 1');
    if (isFull && !this.#isFull) this.#onFull();
    this.#isFull = isFull;
    this.start(file);
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }
}

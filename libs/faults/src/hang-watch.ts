/**
 * Notices that a helper process hangs. It hangs if it has not answered for five seconds in which it neither ran, nor
 * waited for a processor or a disk, or for a minute in any case. A busy machine therefore delays the verdict.
 */
import { readdirSync, readFileSync } from 'node:fs';

const idleTicksMax = 5;
const ticksMax = 60;

export interface HangWatchOptions {
  /** The process that should answer. Undefined while none should. */
  pid(): number | undefined;
  /** Resolves when the process has answered. */
  ask(): Promise<unknown>;
  hung(pid: number): void;
  tickMs?: number;
}

/** Counts ticks instead of reading a clock, so that a pause of this process does not look like a hang of the other. */
export class HangWatch {
  readonly #options: HangWatchOptions;
  #timer: NodeJS.Timeout | undefined;
  #isAsking = false;
  #silence: { pid: number; ticks: number; idleTicks: number } | undefined;

  constructor(options: HangWatchOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer ??= setInterval(() => this.#tick(), this.#options.tickMs ?? 1_000).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = this.#silence = undefined;
  }

  #tick(): void {
    const pid = this.#options.pid();
    if (pid === undefined) return void (this.#silence = undefined);
    const silence = this.#silence;
    if (silence?.pid !== pid) this.#silence = { pid, ticks: 0, idleTicks: 0 };
    else if (++silence.ticks >= ticksMax || (!isBusy(pid) && ++silence.idleTicks >= idleTicksMax)) {
      this.#silence = undefined;
      return this.#options.hung(pid);
    }
    if (!this.#isAsking) void this.#ask();
  }

  async #ask(): Promise<void> {
    this.#isAsking = true;
    try {
      await this.#options.ask();
      this.#silence = undefined;
    } catch {
      // A failed question counts as silence, and the next tick asks again.
    }
    this.#isAsking = false;
  }
}

/** True if one of the process's threads can run (R) or waits for a disk (D). */
function isBusy(pid: number): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`).some((thread) =>
      /\) [RD] /.test(readFileSync(`/proc/${pid}/task/${thread}/stat`, 'latin1')),
    );
  } catch {
    // A thread or the whole process has just exited, which is no hang.
    return true;
  }
}

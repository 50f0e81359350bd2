/**
 * Limits the size of a log file that child processes append to. The file is truncated instead of replaced, so their
 * descriptors stay valid.
 */
import { createReadStream, createWriteStream } from 'node:fs';
import { rm, stat, truncate } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { isMissing } from './disk-error.js';

const bytesMaxDefault = 16 * 1024 * 1024;
const checkIntervalMs = 10_000;

export class LogLimiter {
  readonly #file: string;
  readonly #bytesMax: number;
  #timer: NodeJS.Timeout | undefined;

  constructor(file: string, bytesMax = bytesMaxDefault) {
    this.#file = file;
    this.#bytesMax = bytesMax;
  }

  start(): void {
    this.#timer ??= setInterval(() => void this.check().catch(() => undefined), checkIntervalMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /**
   * If the file is over the limit, copies its newest part to `<file>.1` and truncates it. If the disk is full, that
   * part is lost.
   */
  async check(): Promise<void> {
    const size = await stat(this.#file).then(
      (status) => status.size,
      (error: unknown) => {
        if (isMissing(error)) return 0;
        throw error;
      },
    );
    if (size <= this.#bytesMax) return;
    const former = `${this.#file}.1`;
    const newest = createReadStream(this.#file, { start: size - this.#bytesMax, end: size - 1 });
    await pipeline(newest, createWriteStream(former, { mode: 0o600 })).catch(() =>
      rm(former, { force: true }),
    );
    await truncate(this.#file, 0);
  }
}

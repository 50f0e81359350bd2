/**
 * Syncs large files in the background. Each file has a mark, a small file with the ID of the boot in which it was
 * written, which is removed once the file system is synced. After a power cut, a file marked by an earlier boot may be
 * corrupt and is discarded, because its owner can fetch or recreate it.
 */
import { readFileSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';

/** Wait for a pause in writing, so that the sync does not slow down work in progress. */
const quietMs = 2000;
/** The longest that a sync is put off. By then the kernel starts writing back anyway. */
const waitingMsMax = 30_000;

const bootIdFile = '/proc/sys/kernel/random/boot_id';

export class BackgroundSync {
  readonly #bootId = readFileSync(bootIdFile, 'utf8').trim();
  readonly #marks = new Set<string>();
  #working: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #waitingSinceMs: number | undefined;
  /** Waits until everything on the file system is on the disk. */
  readonly #sync: () => Promise<void>;
  readonly #log: (message: string, error: unknown) => void;

  constructor(sync: () => Promise<void>, log: (message: string, error: unknown) => void) {
    this.#sync = sync;
    this.#log = log;
  }

  async writeMark(path: string): Promise<void> {
    await writeFile(path, this.#bootId);
  }

  /** Returns true if the marked file can be trusted, because it was written during this boot. */
  isOfThisBoot(markText: string): boolean {
    return markText === this.#bootId;
  }

  /** Removes the mark once its file is on disk. The sync starts when no new mark has been added for a while. */
  schedule(markPath: string): void {
    this.#marks.add(markPath);
    const nowMs = performance.now();
    this.#waitingSinceMs ??= nowMs;
    if (this.#timer !== undefined && nowMs - this.#waitingSinceMs > waitingMsMax) return;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#begin(), quietMs).unref();
  }

  #begin(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#waitingSinceMs = undefined;
    this.#working ??= this.#work()
      .catch((error: unknown) => this.#log('images could not be written to the disk', error))
      .finally(() => (this.#working = undefined));
  }

  /** Call when the marked file has been removed, or is about to be. */
  forget(markPath: string): void {
    this.#marks.delete(markPath);
  }

  /** Runs any pending sync now, and waits for it. */
  async close(): Promise<void> {
    this.#begin();
    await this.#working;
  }

  async #work(): Promise<void> {
    while (this.#marks.size > 0) {
      const waiting = [...this.#marks];
      await this.#sync();
      for (const path of waiting) {
        if (this.#marks.delete(path)) await rm(path, { force: true });
      }
    }
  }
}

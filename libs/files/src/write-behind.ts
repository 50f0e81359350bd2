/**
 * Records that change too often to wait for the disk at each change. The next process reads the newest one, whenever this
 * one is killed; a power cut can take back the changes of the last `delayMs`, and never more: until the new content is
 * synced, the synced one before it stays beside it under a second name.
 */
import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { diskError, isMissing } from './disk-error.js';
import { syncFolder, syncPath } from './durable.js';
import { writeNew } from './whole.js';

export interface WriteBehindOptions {
  delayMs: number;
  /** A sync that failed: the earlier content stays as well. */
  failed(error: unknown, path: string): void;
}

const syncedCopy = (path: string): string => `${path}.synced`;

export class WriteBehind {
  readonly #options: WriteBehindOptions;
  /** Written and not synced yet. True: its folder is new as well. */
  readonly #waiting = new Map<string, boolean>();
  #timer: NodeJS.Timeout | undefined;
  #syncing: Promise<void> = Promise.resolve();

  constructor(options: WriteBehindOptions) {
    this.#options = options;
  }

  /** `inNewFolder`: the folder's own name is to be synced, too. */
  write(path: string, data: string, { inNewFolder = false } = {}): void {
    const temporary = `${path}.new`;
    try {
      writeNew(temporary, data, 0o600);
      if (!inNewFolder) setAside(path);
      renameSync(temporary, path);
    } catch (error) {
      rmSync(temporary, { force: true });
      throw diskError(error, path);
    }
    this.#syncSoon(path, inNewFolder);
  }

  #syncSoon(path: string, inNewFolder: boolean): void {
    this.#waiting.set(path, inNewFolder || this.#waiting.get(path) === true);
    this.#timer ??= setTimeout(() => void this.settled(), this.#options.delayMs).unref();
  }

  /**
   * The newest whole content of a record in JSON. Undefined when there is neither the file nor a copy of before; throws
   * when what is there cannot be understood.
   */
  read(path: string): unknown {
    try {
      const record = parsed(path);
      // The process before this one was killed before it had synced the file.
      if (existsSync(syncedCopy(path))) this.#syncSoon(path, false);
      return record;
    } catch (error) {
      const record = this.#readCopy(path);
      if (record !== undefined) return record;
      if (isMissing(error)) return undefined;
      throw error;
    }
  }

  #readCopy(path: string): unknown {
    let record: unknown;
    try {
      record = parsed(syncedCopy(path));
    } catch {
      return undefined;
    }
    try {
      this.write(path, JSON.stringify(record));
    } catch (error) {
      // A full disk: the copy goes on serving.
      this.#options.failed(error, path);
    }
    return record;
  }

  /** Files of a record on the disk, which are removed together. */
  namesOf(path: string): string[] {
    return [path, syncedCopy(path)];
  }

  /** All that was written before is on the disk, or is gone. */
  settled(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#syncing = this.#syncing.then(() => this.#syncAll());
    return this.#syncing;
  }

  /** Syncs one file after the other: other work needs libuv's threads, too. */
  async #syncAll(): Promise<void> {
    const all = [...this.#waiting];
    this.#waiting.clear();
    for (const [path] of all) await this.#try(path, () => this.#sync(path));
    // Many new folders lie in one parent: it is synced once.
    const parents = new Map(all.flatMap(([path, isNew]) => (isNew ? [[dirname(dirname(path)), path]] : [])));
    for (const [parent, path] of parents) await this.#try(path, () => syncFolder(parent));
  }

  async #sync(path: string): Promise<void> {
    await syncPath(path);
    await syncFolder(dirname(path));
    // Written again meanwhile: the copy is still what a power cut falls back to.
    if (!this.#waiting.has(path)) rmSync(syncedCopy(path), { force: true });
  }

  async #try(path: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      // Removed meanwhile, with its folder.
      if (!isMissing(error)) this.#options.failed(error, path);
    }
  }
}

/**
 * A copy that is there is of an earlier content that is synced; what has the file's name may not be. Moved and not linked: where
 * a file is replaced, ext4 first writes out the new one, which takes milliseconds.
 */
function setAside(path: string): void {
  const copy = syncedCopy(path);
  if (existsSync(copy)) return;
  try {
    renameSync(path, copy);
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}

function parsed(path: string): unknown {
  const text = readFileSync(path, 'utf8');
  if (text.trim() === '') throw new Error(`${path} is empty`);
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new Error(`${path} is not valid JSON`, { cause });
  }
}

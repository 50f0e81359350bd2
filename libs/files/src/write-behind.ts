/**
 * Stores records that change too often to sync every change. If this process is killed, the next one reads the newest
 * content. A power cut loses at most the changes of the last `delayMs`, because the previous synced content is kept
 * under a second name until the new content is synced.
 */
import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { diskError, isMissing } from './disk-error.js';
import { syncFolder, syncPath } from './durable.js';
import { writeNew } from './whole.js';

export interface WriteBehindOptions {
  delayMs: number;
  /** Called when a sync fails. The previous content is then kept too. */
  failed(error: unknown, path: string): void;
}

const syncedCopy = (path: string): string => `${path}.synced`;

export class WriteBehind {
  readonly #options: WriteBehindOptions;
  /** Files that are written but not yet synced. The value is true if the file's directory is also new. */
  readonly #waiting = new Map<string, boolean>();
  #timer: NodeJS.Timeout | undefined;
  #syncing: Promise<void> = Promise.resolve();

  constructor(options: WriteBehindOptions) {
    this.#options = options;
  }

  /** With `inNewFolder`, the directory's own entry in its parent is synced too. */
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
   * Returns the newest intact content of a JSON record. Returns undefined if neither the file nor a usable synced copy
   * exists. Throws if the file cannot be parsed and there is no such copy.
   */
  read(path: string): unknown {
    try {
      const record = parsed(path);
      // If the copy exists, the previous process was killed before it synced the file.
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
      // The disk may be full. The copy stays, and is read again next time.
      this.#options.failed(error, path);
    }
    return record;
  }

  /** Returns the paths of a record's files, which must be removed together. */
  namesOf(path: string): string[] {
    return [path, syncedCopy(path)];
  }

  /** Syncs all pending writes now. Resolves when that has finished. Failures are reported to `failed`. */
  settled(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#syncing = this.#syncing.then(() => this.#syncAll());
    return this.#syncing;
  }

  /** Syncs one file at a time, to leave libuv's threads free for other work. */
  async #syncAll(): Promise<void> {
    const all = [...this.#waiting];
    this.#waiting.clear();
    for (const [path] of all) await this.#try(path, () => this.#sync(path));
    // Many new directories share a parent, which is synced only once.
    const parents = new Map(all.flatMap(([path, isNew]) => (isNew ? [[dirname(dirname(path)), path]] : [])));
    for (const [parent, path] of parents) await this.#try(path, () => syncFolder(parent));
  }

  async #sync(path: string): Promise<void> {
    await syncPath(path);
    await syncFolder(dirname(path));
    // If the file was written again meanwhile, the copy is still needed as the fallback after a power cut.
    if (!this.#waiting.has(path)) rmSync(syncedCopy(path), { force: true });
  }

  async #try(path: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      // The file may have been removed meanwhile, along with its directory.
      if (!isMissing(error)) this.#options.failed(error, path);
    }
  }
}

/**
 * Keeps the synced content under its second name. An existing copy is left alone, because it is synced and the current
 * file may not be. The file is renamed instead of linked, because when a rename replaces a file, ext4 first writes out
 * the new one, which takes milliseconds.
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

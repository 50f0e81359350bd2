/**
 * The directories of `RUN --mount=type=cache`, which persist between builds. The node has one for each combination of
 * cache ID, mode, owner and initial files. With `sharing=private`, a build gets another one if that is in use.
 */
import { removeAnyTree } from '#libs/files';
import type { RunMount } from '#libs/images';
import { folderSize } from '#libs/runtime';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { existsSync, readFileSync, readdirSync, renameSync } from 'node:fs';
import { chmod, chown, mkdir, stat, statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);

type CacheMount = Extract<RunMount, { type: 'cache' }>;

/** The initial files of a cache. Caches with the same ID but different initial files are separate. */
export interface CacheBeginning {
  hash: string;
  folder(): Promise<string>;
}

export interface TakenFolder {
  path: string;
  release(): void;
}

export interface KeptCache {
  name: string;
  /** Id in the Dockerfile's mount. */
  id: string;
  sizeBytes: number;
  createdAtMs: number;
  lastUsedAtMs: number;
  inUse: boolean;
}

const filesFolder = 'files';
/** Written last, so a cache without this file is incomplete. */
const idFile = 'id';
/** Touched at every use, so its modification time is the time of the last use. */
const usedFile = 'used';
const leaving = '.removing-';

export class CacheFolders {
  readonly #dir: string;
  readonly #users = new Map<string, { count: number; locked: boolean }>();
  readonly #releases = new EventEmitter().setMaxListeners(0);

  constructor(dir: string) {
    this.#dir = dir;
  }

  /**
   * Waits while the cache is locked by another build, or is in use and this mount needs a lock. `signal` cancels the
   * wait.
   */
  async take(mount: CacheMount, signal: AbortSignal, begins?: CacheBeginning): Promise<TakenFolder> {
    const { id, sharing, mode, uid, gid } = mount;
    const content = begins === undefined ? [] : [begins.hash];
    const name = createHash('sha256')
      .update(JSON.stringify([id, mode, uid, gid, ...content]))
      .digest('hex');
    const taken = sharing === 'private' ? this.#firstFree(name) : name;
    const mustWait = (): boolean => {
      const users = this.#users.get(taken);
      return users !== undefined && (users.locked || sharing === 'locked');
    };
    while (mustWait()) {
      await once(this.#releases, 'release', { signal }).catch((error: unknown) => {
        signal.throwIfAborted();
        throw error;
      });
    }
    const users = this.#users.get(taken) ?? { count: 0, locked: sharing === 'locked' };
    users.count++;
    this.#users.set(taken, users);
    const release = (): void => {
      if (--users.count === 0) this.#users.delete(taken);
      this.#releases.emit('release');
    };
    try {
      const path = await this.#made(taken, mount, begins);
      await writeFile(join(this.#dir, taken, usedFile), '');
      return { path, release };
    } catch (error) {
      release();
      throw error;
    }
  }

  #firstFree(name: string): string {
    let number = 0;
    const numbered = (): string => (number === 0 ? name : `${name}.${number}`);
    while (this.#users.has(numbered())) number++;
    return numbered();
  }

  async #made(
    name: string,
    { id, mode, uid, gid }: CacheMount,
    begins: CacheBeginning | undefined,
  ): Promise<string> {
    const folder = join(this.#dir, name);
    const files = join(folder, filesFolder);
    if (idOf(folder) !== undefined) return files;
    await removeAnyTree(files);
    await mkdir(files, { recursive: true });
    // `cp -a` preserves owners, symlinks and hard links, which Node.js's own copy does not.
    if (begins !== undefined) await run('cp', ['-a', `${await begins.folder()}/.`, files]);
    await chown(files, uid, gid);
    await chmod(files, mode);
    await writeFile(join(folder, idFile), id);
    return files;
  }

  async list(): Promise<KeptCache[]> {
    const kept: KeptCache[] = [];
    for (const name of this.#names().filter((each) => !each.startsWith(leaving))) {
      const folder = join(this.#dir, name);
      const id = idOf(folder);
      if (id === undefined) continue;
      const createdAtMs = Math.floor((await stat(join(folder, idFile))).mtimeMs);
      const used = await stat(join(folder, usedFile)).catch(() => undefined);
      kept.push({
        name,
        id,
        sizeBytes: await folderSize(join(folder, filesFolder)),
        createdAtMs,
        lastUsedAtMs: Math.floor(used?.mtimeMs ?? createdAtMs),
        inUse: this.#users.has(name),
      });
    }
    return kept;
  }

  /** Returns false if a build is using the cache, or if it does not exist. */
  async remove(name: string): Promise<boolean> {
    if (this.#users.has(name) || !this.#names().includes(name)) return false;
    // Rename before removing, so that a build that needs the directory meanwhile creates a new one.
    renameSync(join(this.#dir, name), join(this.#dir, `${leaving}${name}`));
    for (const each of this.#names().filter((other) => other.startsWith(leaving)))
      await removeAnyTree(join(this.#dir, each));
    return true;
  }

  /** Returns the free and total space of the disk for the caches, even if their directory does not exist yet. */
  async disk(): Promise<{ freeBytes: number; diskBytes: number }> {
    const { bavail, blocks, bsize } = await statfs(existsSync(this.#dir) ? this.#dir : dirname(this.#dir));
    return { freeBytes: bavail * bsize, diskBytes: blocks * bsize };
  }

  #names(): string[] {
    return existsSync(this.#dir) ? readdirSync(this.#dir).sort() : [];
  }
}

/** Undefined if the cache is missing or incomplete. */
function idOf(folder: string): string | undefined {
  const file = join(folder, idFile);
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined;
}

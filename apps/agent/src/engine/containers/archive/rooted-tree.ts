/**
 * Accesses a container's files relative to its root, never the node's. The container's programs may rename files
 * concurrently, so no whole path is passed to the kernel. Each step opens one name in an open directory without
 * following symlinks, and symlinks are resolved here, inside the root.
 */
import { closeSync, constants, lstatSync, openSync, readlinkSync, type Stats } from 'node:fs';

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK } = constants;
const linksMax = 255;

export interface Located {
  /** A directory's file descriptor. The located file is `name` in it, or the directory itself if `name` is empty. */
  folder: number;
  name: string;
  /** The absolute path inside the container. Only its last component can be a symlink. */
  path: string;
  /** The result of lstat, so a symlink is not followed. Absent if the file does not exist. */
  stats?: Stats;
}

/** Returns a path to `name` in an open directory. It stays valid even if the directory is renamed. */
export function below(folder: number, name: string): string {
  return name === '' ? `/proc/self/fd/${folder}/.` : `/proc/self/fd/${folder}/${name}`;
}

export function openFolder(folder: number, name: string): number {
  return openSync(below(folder, name), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_NONBLOCK);
}

/** Like `openFolder`, but undefined if `name` or its parent is not a directory, or no longer exists. */
export function tryOpen(folder: number | undefined, name: string): number | undefined {
  if (folder === undefined) return undefined;
  try {
    return openFolder(folder, name);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'ELOOP'].includes(errorCodeOf(error))) return undefined;
    throw error;
  }
}

export function errorCodeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : '';
}

export function statOf(folder: number, name: string): Stats | undefined {
  try {
    return lstatSync(below(folder, name));
  } catch (error) {
    const code = errorCodeOf(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw error;
  }
}

interface Step {
  folder: number;
  path: string;
}

export class RootedTree {
  readonly #opened: number[] = [];
  readonly #root: number;

  /** `root` is a directory on the node, such as `/proc/PID/root`. The caller must call `close`. */
  constructor(root: string) {
    this.#root = openSync(root, O_RDONLY | O_DIRECTORY);
    this.#opened.push(this.#root);
  }

  close(): void {
    for (const descriptor of this.#opened.splice(0)) closeSync(descriptor);
  }

  /**
   * Resolves `path`. Undefined if a parent is missing or is not a directory. With `follow`, a symlink in the last
   * component is resolved too.
   */
  locate(path: string, options: { follow: boolean }): Located | undefined {
    const names = partsOf(path);
    const trail: Step[] = [{ folder: this.#root, path: '' }];
    let links = 0;
    for (let name = names.shift(); name !== undefined; name = names.shift()) {
      const here = trail.at(-1) ?? { folder: this.#root, path: '' };
      if (name === '..') {
        if (trail.length > 1) trail.pop();
        continue;
      }
      const stats = statOf(here.folder, name);
      const isLast = names.length === 0;
      if (stats?.isSymbolicLink() === true && (!isLast || options.follow)) {
        if (++links > linksMax) return undefined;
        const target = readlinkSync(below(here.folder, name));
        if (target.startsWith('/')) trail.length = 1;
        names.unshift(...partsOf(target));
        continue;
      }
      if (isLast) {
        if (stats?.isDirectory() !== true) {
          return { ...here, name, path: `${here.path}/${name}`, stats };
        }
      } else if (stats?.isDirectory() !== true) return undefined;
      trail.push({ folder: this.#open(here.folder, name), path: `${here.path}/${name}` });
    }
    const last = trail.at(-1) ?? { folder: this.#root, path: '' };
    return { folder: last.folder, name: '', path: last.path || '/', stats: statOf(last.folder, '') };
  }

  #open(folder: number, name: string): number {
    const opened = openFolder(folder, name);
    this.#opened.push(opened);
    return opened;
  }
}

function partsOf(path: string): string[] {
  return path.split('/').filter((part) => part !== '' && part !== '.');
}

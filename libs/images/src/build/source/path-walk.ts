/** Operations on paths as strings, without access to a file system. */

/**
 * Normalizes a path by resolving `.` and `..` and removing extra slashes. Returns undefined if the path leaves the
 * tree.
 */
export function insidePath(path: string): string | undefined {
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '' || part === '.') continue;
    if (part !== '..') parts.push(part);
    else if (parts.pop() === undefined) return undefined;
  }
  return parts.join('/');
}

/** Like `insidePath`, but `..` at the top stays at the top, as in a root file system. */
export function rootedPath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  }
  return parts.join('/');
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

export function baseOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

/** Returns all parent directories of a path except the root, outermost first. */
export function foldersAbove(path: string): string[] {
  const parts = path.split('/').slice(0, -1);
  return parts.map((_part, i) => parts.slice(0, i + 1).join('/'));
}

export function hasWildcard(path: string): boolean {
  return /[*?[]/.test(path);
}

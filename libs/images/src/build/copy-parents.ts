/**
 * `COPY --parents` also copies a source's parent directories. If the source contains `/./`, only the directories after
 * it are copied.
 */
import { EnxameError } from '#libs/model';
import { itemOfEntries, type CopyItem, type ItemOptions } from './copy-items.js';
import { pathMatcher } from './ignore-file.js';
import { foldersAbove, hasWildcard, rootedPath } from './source/path-walk.js';
import type { SourceTree } from './source/source-tree.js';

interface SplitSource {
  /** The directory, or a pattern of directories, that names are relative to. */
  base: string;
  /** `**` matches any number of directories. */
  pattern: string;
}

function split(source: string): SplitSource {
  const at = source.indexOf('/./');
  if (at < 0) return { base: '', pattern: rootedPath(source) };
  return { base: rootedPath(source.slice(0, at)), pattern: rootedPath(source.slice(at + 2)) };
}

/** Returns the part of a source's path before the first component with a wildcard. */
export function fixedPathOf(source: string): string {
  const { base, pattern } = split(source);
  const parts = `${base}/${pattern}`.split('/').filter((part) => part !== '');
  const wild = parts.findIndex(hasWildcard);
  return (wild < 0 ? parts : parts.slice(0, wild)).join('/');
}

/** `tree` holds the files by their paths from the root. Throws if a source without wildcards does not exist. */
export function selectWithParents(
  tree: SourceTree,
  verb: string,
  source: string,
  options: ItemOptions,
): CopyItem[] {
  const { base, pattern } = split(source);
  const fits = pathMatcher(pattern);
  const items: CopyItem[] = [];
  for (const folder of hasWildcard(base) ? tree.match(base) : [base]) {
    const skip = folder === '' ? 0 : folder.length + 1;
    const below = [...tree.walk(folder)].flatMap((entry) =>
      entry.path === folder ? [] : [{ name: entry.path.slice(skip), entry }],
    );
    const wanted = new Set<string>();
    for (const { name } of below) {
      if (pattern !== '' && !fits(name)) continue;
      for (const each of [...foldersAbove(name), name]) wanted.add(each);
    }
    const entries = below.filter(({ name }) => wanted.has(name));
    if (entries.length > 0) items.push(itemOfEntries(tree, entries, options));
  }
  if (items.length === 0 && !hasWildcard(source)) {
    throw new EnxameError('invalid-argument', `${verb} failed: stat ${source}: file does not exist`);
  }
  return items;
}

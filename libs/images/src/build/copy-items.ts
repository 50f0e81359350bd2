/** The sources of COPY and ADD: files from a context, a stage, an image, an archive or a here-document. */
import { EnxameError, invalidArgument } from '#libs/model';
import { createHash } from 'node:crypto';
import { isIgnored, type IgnoreRules } from './ignore-file.js';
import { baseOf, hasWildcard, insidePath } from './source/path-walk.js';
import { rootEntry, type SourceEntry, type SourceTree } from './source/source-tree.js';

/** A file to copy, or the contents of a directory. */
export interface CopyItem {
  /** The file's name in the destination directory. */
  name: string;
  isFolder: boolean;
  /** `file:HASH` or `dir:HASH`, as histories show it. */
  hash: string;
  /** Names are relative to the item. The item itself has the empty name. */
  entries: { name: string; entry: SourceEntry }[];
  content(entry: SourceEntry): AsyncIterable<Buffer>;
  /** True for files out of an archive, a stage or an image. */
  keepsOwner: boolean;
  /** True for files from an archive, because `--chmod` does not apply to unpacked files. */
  keepsMode?: boolean;
}

/** The source of a COPY or ADD does not exist. The message matches the classic builder's. */
export class MissingSource extends EnxameError {
  constructor(
    readonly verb: string,
    readonly path: string,
    why: string,
  ) {
    super('invalid-argument', `${verb} failed: ${why}stat ${path}: file does not exist`);
  }
}

export interface ItemOptions {
  keepsOwner: boolean;
}

/** Returns the items that `source` selects in a tree, following symbolic links. A pattern may match nothing. */
export function selectItems(
  tree: SourceTree,
  verb: string,
  source: string,
  options: ItemOptions = { keepsOwner: false },
): CopyItem[] {
  const path = insidePath(source);
  if (path === undefined) {
    throw invalidArgument(`${verb} failed: forbidden path outside the build context: ${source} ()`);
  }
  if (hasWildcard(path)) {
    return tree.match(path).map((each) => itemOf(tree, each, tree.resolve(each) ?? tree.get(each), options));
  }
  const entry = tree.resolve(path);
  if (entry === undefined) {
    throw new MissingSource(verb, path, 'file not found in build context or excluded by .dockerignore: ');
  }
  return [itemOf(tree, path, entry, options)];
}

export function itemOf(
  tree: SourceTree,
  path: string,
  entry: SourceEntry | undefined,
  { keepsOwner }: ItemOptions = { keepsOwner: false },
): CopyItem {
  if (entry === undefined)
    throw new Error(`internal error: ${path} is missing from the list of source files`);
  const isFolder = entry.type === 'folder';
  const skip = entry.path === '' ? 0 : entry.path.length + 1;
  return {
    name: baseOf(path) || baseOf(entry.path),
    isFolder,
    hash: `${isFolder ? 'dir' : 'file'}:${tree.hashOf(entry.path, { withOwners: keepsOwner })}`,
    entries: isFolder
      ? [...tree.walk(entry.path)]
          .filter((below) => below !== entry)
          .map((below) => ({ name: below.path.slice(skip), entry: below }))
      : [{ name: '', entry }],
    content: (file) => tree.content(file),
    keepsOwner,
  };
}

/** Creates an item from bytes in memory, such as a here-document or a download. */
export function itemOfBytes(
  name: string,
  bytes: Buffer,
  file: { mode: number; mtimeSeconds: number },
): CopyItem {
  const contentHash = createHash('sha256').update(bytes).digest('hex');
  const entry: SourceEntry = {
    ...rootEntry,
    ...file,
    path: name,
    type: 'file',
    sizeBytes: bytes.length,
    contentHash,
  };
  return {
    name,
    isFolder: false,
    hash: `file:${createHash('sha256')
      .update(JSON.stringify([file.mode, contentHash]))
      .digest('hex')}`,
    entries: [{ name: '', entry }],
    content: async function* () {
      yield bytes;
    },
    keepsOwner: false,
  };
}

/** Creates a directory item from tree entries, whose names are relative to that directory. */
export function itemOfEntries(
  tree: Pick<SourceTree, 'content'>,
  entries: CopyItem['entries'],
  { keepsOwner }: ItemOptions,
): CopyItem {
  return {
    name: '',
    isFolder: true,
    hash: hashOfEntries(entries, keepsOwner),
    entries,
    content: (file) => tree.content(file),
    keepsOwner,
  };
}

function hashOfEntries(entries: CopyItem['entries'], withOwners: boolean): string {
  const told = entries.map(({ name, entry: { type, mode, link, contentHash, uid, gid } }) => [
    name,
    type,
    mode,
    link,
    contentHash,
    ...(withOwners ? [uid, gid] : []),
  ]);
  return `dir:${createHash('sha256').update(JSON.stringify(told)).digest('hex')}`;
}

/**
 * Removes the files that the rules match, by their paths relative to the source. Returns undefined if the item is a
 * single file that matches.
 */
export function withoutIgnored(item: CopyItem, rules: IgnoreRules): CopyItem | undefined {
  if (rules.length === 0) return item;
  if (!item.isFolder) return isIgnored(rules, item.name) ? undefined : item;
  const entries = item.entries.filter(({ name }) => !isIgnored(rules, name));
  if (entries.length === item.entries.length) return item;
  return { ...item, entries, hash: hashOfEntries(entries, item.keepsOwner) };
}

/**
 * Returns `file:..` or `dir:..` for one item, and `multi:..` for several. A file's hash includes its name, because the
 * copy may keep that name.
 */
export function hashOfItems(items: readonly CopyItem[]): string {
  const [first, ...more] = items;
  const isOne = first !== undefined && more.length === 0;
  if (isOne && first.isFolder) return first.hash;
  const hashes = items.map(({ hash, name }) => `${hash} ${name}`).join('\n');
  return `${isOne ? 'file' : 'multi'}:${createHash('sha256').update(hashes).digest('hex')}`;
}

/** Layers of COPY and ADD. */
import { EnxameError } from '#libs/model';
import { tarEnd, tarHeader, tarPadding } from '../archive/tar-writer.js';
import type { CopyItem } from './copy-items.js';
import type { FileMode } from './file-mode.js';
import { foldersAbove } from './source/path-walk.js';
import { rootEntry, type SourceEntry } from './source/source-tree.js';

/** A destination, resolved in the image built so far. */
export interface CopyTarget {
  /** The path with all links resolved, without a leading slash. */
  path: string;
  /** Existing components of the path, the topmost first; the last is `path` itself when it exists. */
  existing: {
    path: string;
    type: 'folder' | 'file' | 'other';
    mode: number;
    uid: number;
    gid: number;
    mtimeSeconds: number;
  }[];
}

export interface CopyOptions {
  /** True if the destination ends in a slash, and so is always treated as a directory. */
  intoFolder: boolean;
  owner?: { uid: number; gid: number };
  mode?: FileMode;
  /** The modification time for newly created directories. */
  nowSeconds: number;
}

/** Checks the sources and destination by the classic builder's rules, with its messages. */
export function checkClassicCopy(verb: string, items: readonly CopyItem[], destination: string): void {
  if (items.length === 0)
    throw new EnxameError('invalid-argument', `${verb} failed: no source files were specified`);
  if (items.length > 1 && !destination.endsWith('/')) {
    throw new EnxameError(
      'invalid-argument',
      `When using ${verb} with more than one source file, the destination must be a directory and end with a /`,
    );
  }
}

interface LayerMember {
  name: string;
  entry: Omit<SourceEntry, 'path' | 'offset' | 'contentHash'>;
  content?: AsyncIterable<Buffer>;
  /** Offset of the content in the source archive. */
  offset?: number;
}

/**
 * Yields the step's layer as a tar. Parent directories are included with their metadata from the image below, because
 * overlayfs takes a directory's metadata from the topmost layer.
 */
export async function* copyLayer(
  items: readonly CopyItem[],
  target: CopyTarget,
  options: CopyOptions,
): AsyncGenerator<Buffer> {
  const written = new Set<string>();
  for (const item of withoutReplaced(items, target, options)) {
    const firstNames = new Map<number, string>();
    for (const member of membersOf(item, target, options)) {
      if (member.entry.type === 'folder') {
        if (written.has(member.name) && member.content === undefined) continue;
        written.add(member.name);
      }
      const link = firstNameOf(member, firstNames);
      if (link !== undefined) {
        yield tarHeader({ ...member.entry, type: 'link', name: member.name, link, sizeBytes: 0 });
        continue;
      }
      const isFile = member.entry.type === 'file';
      const sizeBytes = isFile ? member.entry.sizeBytes : 0;
      const suffix = member.entry.type === 'folder' ? '/' : '';
      yield tarHeader({ ...member.entry, name: member.name + suffix, sizeBytes });
      if (!isFile || member.content === undefined) continue;
      yield* member.content;
      yield tarPadding(sizeBytes);
    }
  }
  yield tarEnd;
}

/**
 * Returns the first name of a hard-linked file, or undefined if this is the first. Hard links are recognized by their
 * shared content offset.
 */
function firstNameOf({ name, entry, offset }: LayerMember, names: Map<number, string>): string | undefined {
  if (entry.type !== 'file' || entry.sizeBytes === 0 || offset === undefined) return undefined;
  const first = names.get(offset);
  if (first === undefined) names.set(offset, name);
  return first;
}

function isFolderThere({ path, existing }: CopyTarget): boolean {
  return path === '' || existing.some((there) => there.path === path && there.type === 'folder');
}

/** If several files are copied to the same name, keeps only the last. */
function withoutReplaced(
  items: readonly CopyItem[],
  target: CopyTarget,
  { intoFolder }: CopyOptions,
): readonly CopyItem[] {
  const haveOwnNames = intoFolder || isFolderThere(target) || items.some(({ isFolder }) => isFolder);
  return haveOwnNames ? items : items.slice(-1);
}

function* membersOf(item: CopyItem, target: CopyTarget, options: CopyOptions): Generator<LayerMember> {
  const there = target.existing.find(({ path }) => path === target.path);
  if (item.isFolder && there !== undefined && !isFolderThere(target)) {
    throw new EnxameError('invalid-argument', `cannot copy to non-directory: /${target.path}`);
  }
  const joined = (name: string): string => [target.path, name].filter((part) => part !== '').join('/');
  const goesInto = item.isFolder || options.intoFolder || isFolderThere(target);
  const top = item.isFolder ? target.path : goesInto ? joined(item.name) : target.path;
  if (top === '' && !item.isFolder) {
    throw new EnxameError('invalid-argument', 'cannot replace the root directory with a file');
  }
  const folders = foldersAbove(top);
  if (item.isFolder && top !== '') folders.push(top);
  for (const path of folders) yield { name: path, entry: folderEntry(path, target, options) };
  for (const { name, entry } of item.entries) {
    const path = item.isFolder ? joined(name) : top;
    const owner = options.owner ?? (item.keepsOwner ? entry : { uid: 0, gid: 0 });
    const change = entry.type === 'symlink' || item.keepsMode === true ? undefined : options.mode;
    const mode = change?.(entry.mode, entry.type === 'folder') ?? entry.mode;
    yield {
      name: path,
      entry: { ...entry, uid: owner.uid, gid: owner.gid, mode },
      content: item.content(entry),
      offset: entry.offset,
    };
  }
}

function folderEntry(path: string, target: CopyTarget, options: CopyOptions): LayerMember['entry'] {
  const existing = target.existing.find((each) => each.path === path);
  if (existing !== undefined && existing.type !== 'folder') {
    throw new EnxameError('invalid-argument', `"/${path}" is not a directory`);
  }
  const { uid, gid } = existing ?? options.owner ?? { uid: 0, gid: 0 };
  return {
    ...rootEntry,
    mode: existing?.mode ?? options.mode?.ofNewFolders ?? 0o755,
    uid,
    gid,
    mtimeSeconds: existing?.mtimeSeconds ?? options.nowSeconds,
  };
}

/** Returns a layer that creates a directory, for WORKDIR. Undefined if the directory exists. */
export function folderLayer(
  target: CopyTarget,
  options: Pick<CopyOptions, 'owner' | 'nowSeconds'>,
): AsyncGenerator<Buffer> | undefined {
  const there = target.existing.find(({ path }) => path === target.path);
  if (target.path === '' || there?.type === 'folder') return undefined;
  const nothing: CopyItem = {
    name: '',
    isFolder: true,
    hash: '',
    entries: [],
    content: async function* () {},
    keepsOwner: false,
  };
  return copyLayer([nothing], target, { ...options, intoFolder: true });
}

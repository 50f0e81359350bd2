/**
 * A source for COPY and ADD: a build context, a part of another image, or an archive. It is an index of a tar stream.
 * Nothing is unpacked, so a malicious archive cannot redirect any path on disk.
 */
import { EnxameError } from '#libs/model';
import { createHash } from 'node:crypto';
import { matchesPattern } from './file-pattern.js';
import { readArchive, type ArchiveMember } from '../../archive/tar-reader.js';
import { ByteArea } from './byte-area.js';
import { foldersAbove, parentOf, rootedPath } from './path-walk.js';

const membersMax = 4_000_000;
const linksMax = 40;

/** An incoming file, from an archive or from a client that sends its directory. */
export type SourceMember = Omit<ArchiveMember, 'sizeBytes'>;

export interface SourceEntry extends Omit<ArchiveMember, 'name' | 'type' | 'content'> {
  /** `src/main.c`; empty for the root. */
  path: string;
  type: Exclude<ArchiveMember['type'], 'link' | 'other'>;
  offset: number;
  /** SHA-256 of a file's content. */
  contentHash: string;
}

/** Also provides the defaults for entries that do not come from an archive. */
export const rootEntry: SourceEntry = {
  path: '',
  type: 'folder',
  mode: 0o755,
  uid: 0,
  gid: 0,
  mtimeSeconds: 0,
  link: '',
  device: { major: 0, minor: 0 },
  xattrs: new Map(),
  sizeBytes: 0,
  offset: 0,
  contentHash: '',
};

export class SourceTree {
  readonly #entries = new Map<string, SourceEntry>([['', rootEntry]]);
  readonly #names = new Map<string, Set<string>>();

  readonly #area: ByteArea;

  private constructor(area: ByteArea) {
    this.#area = area;
  }

  /** Reads a plain tar stream. `..` in a name stops at the root. Throws `invalid-argument` for a damaged archive. */
  static read(tar: AsyncIterable<Buffer>, scratchFile: string): Promise<SourceTree> {
    return SourceTree.take(readArchive(tar, { membersMax, mayBeEmpty: true }), scratchFile);
  }

  /**
   * `scratchFile` holds the files' content if it is too large for memory. It must not exist, and the caller must remove
   * it after `close`.
   */
  static async take(members: AsyncIterable<SourceMember>, scratchFile: string): Promise<SourceTree> {
    const tree = new SourceTree(new ByteArea(scratchFile));
    try {
      for await (const member of members) await tree.#add(member);
      await tree.#area.finish();
    } catch (error) {
      await tree.close();
      throw error;
    }
    return tree;
  }

  async #add(member: SourceMember): Promise<void> {
    const path = rootedPath(member.name);
    const { type } = member;
    // Skip the root, and entries that cannot be copied, such as pax comments and volume labels.
    if (type === 'other' || path === '') return;
    if (type === 'link') {
      const found = this.#entries.get(rootedPath(member.link));
      if (found === undefined || found.type === 'folder') {
        throw new EnxameError(
          'invalid-argument',
          `invalid archive: the hard link "${member.name}" points to a file that is not in the archive`,
        );
      }
      this.#put({ ...found, path });
      return;
    }
    const offset = this.#area.sizeBytes;
    const hash = createHash('sha256');
    for await (const chunk of member.content) {
      hash.update(chunk);
      await this.#area.append(chunk);
    }
    const { mode, uid, gid, mtimeSeconds, link, device, xattrs } = member;
    const sizeBytes = this.#area.sizeBytes - offset;
    const contentHash = type === 'file' ? hash.digest('hex') : '';
    this.#put({
      path,
      type,
      mode,
      uid,
      gid,
      mtimeSeconds,
      link,
      device,
      xattrs,
      sizeBytes,
      offset,
      contentHash,
    });
  }

  #put(entry: SourceEntry): void {
    for (const folder of foldersAbove(entry.path)) {
      if (this.#entries.get(folder)?.type === 'folder') continue;
      // A later entry wins over an earlier one of the same name.
      this.remove(folder);
      this.#insert({ ...rootEntry, path: folder });
    }
    const before = this.#entries.get(entry.path);
    if (before !== undefined && (before.type !== 'folder' || entry.type !== 'folder'))
      this.remove(entry.path);
    this.#insert(entry);
  }

  #insert(entry: SourceEntry): void {
    this.#entries.set(entry.path, entry);
    const parent = parentOf(entry.path);
    const siblings = this.#names.get(parent);
    if (siblings === undefined) this.#names.set(parent, new Set([entry.path]));
    else siblings.add(entry.path);
  }

  /** Removes an entry and everything below it. */
  remove(path: string): void {
    const going = [path];
    for (let next = going.pop(); next !== undefined; next = going.pop()) {
      going.push(...(this.#names.get(next) ?? []));
      this.#names.delete(next);
      this.#entries.delete(next);
      this.#names.get(parentOf(next))?.delete(next);
    }
  }

  get(path: string): SourceEntry | undefined {
    return this.#entries.get(path);
  }

  get isEmpty(): boolean {
    return this.#entries.size === 1;
  }

  children(path: string): SourceEntry[] {
    return [...(this.#names.get(path) ?? [])].sort().flatMap((name) => this.#entries.get(name) ?? []);
  }

  /** Yields an entry and everything below it, parents first. */
  *walk(path: string): Generator<SourceEntry> {
    const entry = this.#entries.get(path);
    if (entry === undefined) return;
    const coming = [entry];
    for (let next = coming.pop(); next !== undefined; next = coming.pop()) {
      yield next;
      if (next.type === 'folder') coming.push(...this.children(next.path).toReversed());
    }
  }

  /** Follows symbolic links, never out of the tree. Returns undefined if the path does not exist. */
  resolve(path: string): SourceEntry | undefined {
    const rest = path.split('/');
    let at = '';
    let links = 0;
    for (let name = rest.shift(); name !== undefined; name = rest.shift()) {
      if (name === '' || name === '.') continue;
      if (name === '..') {
        at = parentOf(at);
        continue;
      }
      const next = at === '' ? name : `${at}/${name}`;
      const entry = this.#entries.get(next);
      if (entry === undefined) return undefined;
      if (entry.type !== 'symlink') {
        if (entry.type !== 'folder' && rest.some((part) => part !== '' && part !== '.')) return undefined;
        at = next;
        continue;
      }
      if (++links > linksMax) {
        throw new EnxameError('invalid-argument', `"${path}": too many levels of symbolic links`);
      }
      if (entry.link.startsWith('/')) at = '';
      rest.unshift(...entry.link.split('/'));
    }
    return this.#entries.get(at);
  }

  /**
   * Returns the subtree of a directory, which is valid until this tree is closed. Undefined if there is no such
   * directory.
   */
  below(folder: string): SourceTree | undefined {
    const top = this.resolve(folder);
    if (top?.type !== 'folder') return undefined;
    const skip = top.path === '' ? 0 : top.path.length + 1;
    const tree = new SourceTree(this.#area);
    for (const entry of this.walk(top.path))
      if (entry !== top) tree.#put({ ...entry, path: entry.path.slice(skip) });
    return tree;
  }

  /** Returns the paths that match a wildcard pattern, sorted. */
  match(pattern: string): string[] {
    return [...this.#entries.keys()].filter((path) => path !== '' && matchesPattern(pattern, path)).sort();
  }

  /**
   * Hashes everything that a copy of the path includes: names, types, modes, attributes, contents and optionally
   * owners.
   */
  hashOf(path: string, { withOwners }: { withOwners: boolean }): string {
    const hash = createHash('sha256');
    const root = this.#entries.get(path);
    for (const entry of this.walk(path)) {
      const { type, mode, link, device, contentHash, xattrs } = entry;
      const name = entry === root ? '' : entry.path.slice(path === '' ? 0 : path.length + 1);
      const attributes = [...xattrs].map(([key, value]) => [key, value.toString('base64')]).sort();
      const owner = withOwners ? [entry.uid, entry.gid] : [];
      hash.update(JSON.stringify([name, type, mode, link, device, contentHash, attributes, ...owner]));
    }
    return hash.digest('hex');
  }

  content({ offset, sizeBytes }: SourceEntry): AsyncGenerator<Buffer> {
    return this.#area.read(offset, sizeBytes);
  }

  /**
   * Hard-links the content file, which the entries' offsets refer to, to `path`. Returns false if the content is only
   * in memory or on another file system.
   */
  keepContent(path: string): Promise<boolean> {
    return this.#area.linkTo(path);
  }

  close(): Promise<void> {
    return this.#area.close();
  }
}

/** Files of a container as a tar stream. */
import { tarEnd, tarHeader, tarPadding, type WrittenMember } from '#libs/images';
import type { UserNamespace } from '#libs/runtime';
import { closeSync, constants, readlinkSync, statfsSync, type Stats } from 'node:fs';
import { open, readdir } from 'node:fs/promises';
import type { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { ownerInContainer } from './owners.js';
import { below, errorCodeOf, statOf, tryOpen, type Located } from './rooted-tree.js';
import { deviceNumbersOf } from '../request/resources.js';

const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
const chunkBytes = 64 * 1024;

export interface PackOptions {
  from: Located & { stats: Stats };
  /** The name of the first entry. For a directory, it is also the prefix of all other entries. */
  as: string;
  /** Omits the first entry if it is a directory. */
  withoutTop?: boolean;
  /** The container's user namespace, if the owners on disk are the node's IDs and must be mapped. */
  users?: UserNamespace | undefined;
  to: Writable;
  signal: AbortSignal;
}

/** Ends `to` when done. Files that vanish meanwhile are skipped, and files that shrink are padded with zeros. */
export async function packTree(options: PackOptions): Promise<void> {
  const { to, signal } = options;
  try {
    await pipeline(archiveOf(options), to, { signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

async function* archiveOf({ from, as, withoutTop = false, users }: PackOptions): AsyncGenerator<Buffer> {
  const packer = new Packer(users);
  if (from.stats.isDirectory() && from.name === '') {
    if (!withoutTop) yield* packer.entry(from.folder, '', `${as}/`, from.stats);
    yield* packer.children(from.folder, withoutTop && as === '' ? '' : `${as}/`);
  } else {
    yield* packer.entry(from.folder, from.name, as, from.stats);
  }
  yield tarEnd;
}

class Packer {
  readonly #users: UserNamespace | undefined;
  /** The first archived name of each file that has several hard links. */
  readonly #links = new Map<string, string>();

  constructor(users: UserNamespace | undefined) {
    this.#users = users;
  }

  /** `prefix` is prepended to the children's names. */
  async *children(folder: number, prefix: string): AsyncGenerator<Buffer> {
    const names = (await readdir(below(folder, ''))).sort();
    const parent = statOf(folder, '');
    for (const name of names) {
      const stats = statOf(folder, name);
      if (stats === undefined) continue;
      const shown = `${prefix}${name}`;
      if (!stats.isDirectory()) {
        yield* this.entry(folder, name, shown, stats);
        continue;
      }
      const inner = tryOpen(folder, name);
      if (inner === undefined) continue;
      try {
        yield* this.entry(folder, name, `${shown}/`, stats);
        if (!isOfTheKernel(inner, stats, parent)) yield* this.children(inner, `${shown}/`);
      } finally {
        closeSync(inner);
      }
    }
  }

  async *entry(folder: number, name: string, as: string, stats: Stats): AsyncGenerator<Buffer> {
    const member: WrittenMember = {
      name: as,
      mode: stats.mode & 0o7777,
      ...ownerInContainer(stats, this.#users),
      mtimeSeconds: Math.floor(stats.mtimeMs / 1000),
      sizeBytes: 0,
    };
    if (stats.isDirectory()) yield tarHeader({ ...member, type: 'folder' });
    else if (stats.isSymbolicLink())
      yield tarHeader({ ...member, type: 'symlink', link: readlinkSync(below(folder, name)) });
    else if (stats.isCharacterDevice() || stats.isBlockDevice()) {
      const type = stats.isBlockDevice() ? 'block' : 'character';
      yield tarHeader({ ...member, type, device: deviceNumbersOf(stats.rdev) });
    } else if (stats.isFIFO()) yield tarHeader({ ...member, type: 'fifo' });
    // Sockets are skipped, because they are useless without their process.
    else if (stats.isFile()) {
      const key = `${stats.dev}:${stats.ino}`;
      const first = stats.nlink > 1 ? this.#links.get(key) : undefined;
      if (stats.nlink > 1 && first === undefined) this.#links.set(key, as);
      if (first === undefined) yield* fileMember(folder, name, { ...member, sizeBytes: stats.size });
      else yield tarHeader({ ...member, type: 'link', link: first });
    }
  }
}

async function* fileMember(folder: number, name: string, member: WrittenMember): AsyncGenerator<Buffer> {
  let handle;
  try {
    handle = await open(below(folder, name), O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  } catch (error) {
    if (['ENOENT', 'ELOOP', 'ENXIO'].includes(errorCodeOf(error))) return;
    throw error;
  }
  try {
    const { sizeBytes } = member;
    yield tarHeader(member);
    for (let position = 0; position < sizeBytes; ) {
      const length = Math.min(chunkBytes, sizeBytes - position);
      const chunk = Buffer.alloc(length);
      const { bytesRead } = await handle.read(chunk, 0, length, position);
      // Pad a file that was truncated meanwhile with zeros, because the header has already given its length.
      const part = bytesRead === 0 ? chunk : chunk.subarray(0, bytesRead);
      position += part.length;
      yield part;
    }
    yield tarPadding(sizeBytes);
  } finally {
    await handle.close();
  }
}

/** proc, sysfs, cgroup, cgroup2, devpts, mqueue and tmpfs. The content of these mounts is not archived. */
const kernelFileSystems = new Set([0x9fa0, 0x62656572, 0x27e0eb, 0x63677270, 0x1cd1, 0x19800202, 0x01021994]);

function isOfTheKernel(folder: number, stats: Stats, parent: Stats | undefined): boolean {
  if (parent?.dev === stats.dev) return false;
  return kernelFileSystems.has(statfsSync(below(folder, '')).type);
}

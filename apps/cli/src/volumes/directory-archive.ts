/** Archives a local directory as tar. It does not use the tar program, whose versions differ between systems. */
import { tarEnd, tarHeader, tarPadding } from '#libs/images/build-context';
import { describeError } from '#libs/model';
import {
  createReadStream,
  lstatSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  type BigIntStats,
} from 'node:fs';
import { join } from 'node:path';
import { UserError } from '../user-error.js';

export interface Ownership {
  /** Defaults to the files' owners on this machine. */
  owner?: { uid: number; gid: number } | undefined;
  /**
   * Make files world-writable if they are world-readable and their owner may write them, because many images switch to
   * a user that only their entrypoint knows.
   */
  isForAnyUser?: boolean;
}

interface Entry {
  name: string;
  stats: BigIntStats;
}

/** Undefined unless the text is `UID` or `UID:GID`. */
export function parseOwner(text: string): Ownership['owner'] {
  const [, uid, gid = uid] = /^(\d{1,9})(?::(\d{1,9}))?$/.exec(text.trim()) ?? [];
  return uid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) };
}

/**
 * If the directory changes while it is read, throws instead of ending the archive, because a copy of a running database
 * is corrupt.
 */
export async function* directoryArchive(directory: string, ownership: Ownership): AsyncGenerator<Buffer> {
  try {
    const root = realpathSync(directory);
    const entries = [...walk(root, '.')];
    const firstNames = new Map<string, string>();
    for (const entry of entries) yield* member(root, entry, ownership, firstNames);
    for (const { name, stats } of entries) {
      const { ctimeNs, size } = lstatSync(join(root, name), { bigint: true });
      if (ctimeNs !== stats.ctimeNs || size !== stats.size) throw changed(name);
    }
  } catch (error) {
    throw new UserError(`cannot read ${directory}: ${describeError(error)}`);
  }
  yield tarEnd;
}

/** Leaves out sockets, pipes and devices. */
function* walk(root: string, name: string): Generator<Entry> {
  const stats = lstatSync(join(root, name), { bigint: true });
  if (stats.isFile() || stats.isDirectory() || stats.isSymbolicLink()) yield { name, stats };
  if (stats.isDirectory())
    for (const child of readdirSync(join(root, name)).sort()) yield* walk(root, `${name}/${child}`);
}

async function* member(
  root: string,
  { name, stats }: Entry,
  { owner, isForAnyUser }: Ownership,
  firstNames: Map<string, string>,
): AsyncGenerator<Buffer> {
  // Windows has no execute permission, which a directory needs.
  const mode = process.platform === 'win32' ? 0o755 : Number(stats.mode) & 0o7777;
  const head = {
    name,
    mode: isForAnyUser && (mode & 0o204) === 0o204 ? mode | 0o022 : mode,
    ...(owner ?? { uid: Number(stats.uid), gid: Number(stats.gid) }),
    mtimeSeconds: Number(stats.mtimeMs / 1_000n),
    sizeBytes: 0,
  };
  const inode = `${stats.dev} ${stats.ino}`;
  if (stats.isDirectory()) return yield tarHeader({ ...head, type: 'folder' });
  if (stats.isSymbolicLink())
    return yield tarHeader({ ...head, type: 'symlink', link: readlinkSync(join(root, name)) });
  if (firstNames.has(inode)) return yield tarHeader({ ...head, type: 'link', link: firstNames.get(inode) });
  if (stats.nlink > 1n) firstNames.set(inode, name);
  const sizeBytes = Number(stats.size);
  yield tarHeader({ ...head, sizeBytes });
  let rest = sizeBytes;
  for await (const chunk of createReadStream(join(root, name)) as AsyncIterable<Buffer>) {
    if ((rest -= chunk.length) < 0) break;
    yield chunk;
  }
  if (rest !== 0) throw changed(name);
  yield tarPadding(sizeBytes);
}

function changed(name: string): Error {
  return new Error(`${name} changed during the import. Stop the program that writes there, and try again`);
}

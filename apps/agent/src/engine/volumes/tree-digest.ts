/** A checksum of a directory tree that is the same on every file system. */
import { createHash, type Hash } from 'node:crypto';
import { constants } from 'node:fs';
import { lstat, open, readdir, readlink } from 'node:fs/promises';

const blockBytes = 1024 * 1024;
const slash = Buffer.from('/');

/**
 * Covers names, types, modes, owners, modification times in seconds, contents, symbolic links and hard links. Sockets are left out, as
 * in a tar archive. Paths are bytes, because a file name need not be valid UTF-8.
 */
export async function treeDigest(root: string, signal: AbortSignal): Promise<string> {
  const hash = createHash('sha256');
  const rootBytes = Buffer.byteLength(root);
  const firstNames = new Map<bigint, string>();
  const [block, zeros] = [Buffer.alloc(blockBytes), Buffer.alloc(blockBytes)];
  const pending = [Buffer.from(root)];
  for (let path = pending.pop(); path !== undefined; path = pending.pop()) {
    signal.throwIfAborted();
    const stats = await lstat(path, { bigint: true });
    if (stats.isSocket()) continue;
    const name = path.subarray(rootBytes).toString('hex');
    hash.update(`\n${name} ${stats.mode} ${stats.uid} ${stats.gid} ${stats.mtimeNs / 1_000_000_000n} `);
    if (stats.isDirectory()) {
      const entries = await readdir(path, { encoding: 'buffer' });
      for (const entry of entries.sort(Buffer.compare)) pending.push(Buffer.concat([path, slash, entry]));
    } else if (stats.isSymbolicLink()) hash.update(await readlink(path, 'hex'));
    else if (!stats.isFile()) hash.update(String(stats.rdev));
    else if (firstNames.has(stats.ino)) hash.update(`link ${firstNames.get(stats.ino)}`);
    else {
      if (stats.nlink > 1n) firstNames.set(stats.ino, name);
      hash.update(`${stats.size} `);
      await hashFile(path, hash, { block, zeros, signal });
    }
  }
  return hash.digest('hex');
}

async function hashFile(
  path: Buffer,
  hash: Hash,
  { block, zeros, signal }: { block: Buffer; zeros: Buffer; signal: AbortSignal },
): Promise<void> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    for (let offset = 0; ; ) {
      signal.throwIfAborted();
      const { bytesRead } = await file.read(block, 0, block.length, offset);
      if (bytesRead === 0) return;
      const data = block.subarray(0, bytesRead);
      // Skip blocks of zeros: a sparse file may be mostly holes, and comparing is much faster than hashing.
      if (!data.equals(zeros)) hash.update(`@${offset} `).update(data);
      offset += bytesRead;
    }
  } finally {
    await file.close();
  }
}

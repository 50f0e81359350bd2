/** Temporary copies of volumes must leave room for the services and the Raft log on the same disk. */
import { EnxameError, formatBytes } from '#libs/model';
import { statfs } from 'node:fs/promises';

const reserveShare = 0.05;
const reserveBytesMax = 2e9;

const reserveOf = (diskBytes: number): number =>
  Math.min(Math.round(diskBytes * reserveShare), reserveBytesMax);

/** What a copy may take without touching the reserve. */
export async function spareBytes(directory: string): Promise<number> {
  const { bavail, blocks, bsize } = await statfs(directory);
  return Math.max(0, bavail * bsize - reserveOf(blocks * bsize));
}

/** Throws `resource-exhausted` unless `bytes` fit beside the reserve. `action` follows "cannot". */
export async function requireSpace(
  directory: string,
  bytes: number,
  action: string,
): Promise<{ reserveBytes: number }> {
  const { bavail, blocks, bsize } = await statfs(directory);
  const reserveBytes = reserveOf(blocks * bsize);
  if (bytes + reserveBytes <= bavail * bsize) return { reserveBytes };
  throw new EnxameError(
    'resource-exhausted',
    `cannot ${action}: not enough disk space. The copy needs ${formatBytes(bytes)} and ${formatBytes(reserveBytes)} must stay free, but the disk of ${directory} has ${formatBytes(bavail * bsize)} left`,
  );
}

/** Temporary copies of volumes must leave room for the services and the Raft log on the same disk. */
import { EnxameError, formatBytes } from '#libs/model';
import { access, constants, copyFile, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

const reserveShare = 0.05;
const reserveBytesMax = 2e9;
/** The statfs(2) magic numbers of XFS and btrfs. */
const cloningFileSystems = [0x58465342, 0x9123683e];

const reserveOf = (diskBytes: number): number =>
  Math.min(Math.round(diskBytes * reserveShare), reserveBytesMax);

export async function reserveBytesOf(directory: string): Promise<number> {
  const { blocks, bsize } = await statfs(directory);
  return reserveOf(blocks * bsize);
}

/** Whether the copier will use reflinks for copies from `source` to the empty directory `scratch`. */
export async function canClone(source: string, scratch: string): Promise<boolean> {
  const [from, to, { type }] = await Promise.all([stat(source), stat(scratch), statfs(scratch)]);
  if (from.dev !== to.dev || !cloningFileSystems.includes(type)) return false;
  // XFS has reflinks only if it was created with them.
  const [original, clone] = [join(scratch, 'original'), join(scratch, 'clone')];
  try {
    await writeFile(original, '');
    await copyFile(original, clone, constants.COPYFILE_FICLONE_FORCE);
    return true;
  } catch {
    return false;
  } finally {
    await Promise.all([rm(original, { force: true }), rm(clone, { force: true })]);
  }
}

/** Returns how many bytes a copy can use without touching the reserve. */
export async function spareBytes(directory: string): Promise<number> {
  const { bavail, blocks, bsize } = await statfs(directory);
  const code = await access(directory, constants.W_OK).catch((error: NodeJS.ErrnoException) => error.code);
  return code === 'EROFS' ? 0 : Math.max(0, bavail * bsize - reserveOf(blocks * bsize));
}

/**
 * Throws `resource-exhausted` unless `bytes` fit in addition to the reserve. `action` follows "cannot" in the message.
 */
export async function requireSpace(
  directory: string,
  bytes: number,
  action: string,
  advice?: string,
): Promise<{ reserveBytes: number }> {
  const { bavail, blocks, bsize } = await statfs(directory);
  const reserveBytes = reserveOf(blocks * bsize);
  if (bytes + reserveBytes <= bavail * bsize) return { reserveBytes };
  throw new EnxameError(
    'resource-exhausted',
    `cannot ${action}: not enough disk space. The copy needs ${formatBytes(bytes)} and ${formatBytes(reserveBytes)} must stay free, but the disk of ${directory} has ${formatBytes(bavail * bsize)} left. Free at least ${formatBytes(bytes + reserveBytes - bavail * bsize)}${advice === undefined ? '' : `. ${advice}`}`,
  );
}

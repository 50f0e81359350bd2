/** Tells a volume on another of this node's directories or disks from one that other nodes can mount too. */
import { requireAnswer } from '#libs/files';
import {
  isUnderMountPoint,
  mountedPaths,
  mountsBelow,
  requireAnswers,
  type LocalVolume,
  type volumeSource,
} from '#libs/runtime';
import { readFileSync } from 'node:fs';
import { chown, realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';

/** File systems whose files do not belong to one node, or do not last. */
const unowned =
  /^(nfs|cifs|smb|ceph|gfs2|ocfs2|lustre|gpfs|beegfs|glusterfs|9p|virtiofs|autofs|tmpfs|fuse(\.|$))/;

/**
 * True if a volume with a plugin or options is on this node's own disks. Reads the mount table, because `statfs` hangs
 * with a lost NFS server.
 */
export function isOnHost(
  { source, filesystem, driver }: ReturnType<typeof volumeSource>,
  readMounts = (): string => readFileSync('/proc/self/mounts', 'utf8'),
): boolean {
  if (driver !== undefined) return false;
  if (filesystem !== undefined) return !unowned.test(filesystem.type);
  const path = `${source.replaceAll(' ', '\\040')}/`;
  const [, , type = ''] =
    readMounts()
      .split('\n')
      .map((line) => line.split(' '))
      .filter(([, target]) => target === '/' || path.startsWith(`${target}/`))
      .sort((a, b) => a[1]!.length - b[1]!.length)
      .at(-1) ?? [];
  return !unowned.test(type);
}

/** True if somebody has mounted or linked a disk in place of a plain volume's directory. It cannot be renamed then. */
export async function hasOwnMount(source: string): Promise<boolean> {
  const [mounted, folder] = [await mountedPaths(), await realpath(dirname(source))];
  if (mounted.has(folder) || mounted.has(`${folder}/_data`)) return true;
  return (await stat(source)).dev !== (await stat(folder)).dev;
}

/**
 * Returns the paths at which disks are mounted in a plain volume, such as `/wal`, or the empty path for the volume
 * itself. Each disk is identified by the creation time of its root, because device numbers change with a reboot.
 */
export async function mountsIn(source: string): Promise<Record<string, number>> {
  await requireAnswers(source);
  const path = await realpath(source);
  const below = await mountsBelow(path);
  const mounts: Record<string, number> = {};
  for (const each of (await hasOwnMount(source)) ? [path, ...below] : below)
    mounts[each.slice(path.length)] = (await stat(each)).birthtimeMs;
  return mounts;
}

/**
 * True if the volume's directory is missing, or one of its disks is unmounted or replaced. A database would start
 * afresh on the bare directory.
 */
export const lacksItsData = async (volume: Parameters<typeof isUnderMountPoint>[0]): Promise<boolean> =>
  (await requireAnswer(volume.source)) !== 'directory' ||
  (await isUnderMountPoint(volume)) ||
  (await lostMountOf(volume)) !== undefined;

export async function lostMountOf({
  source,
  notes,
}: Pick<LocalVolume, 'source' | 'notes'>): Promise<string | undefined> {
  if (notes?.mounts === undefined) return undefined;
  const present = await mountsIn(source);
  const lost = Object.entries(notes.mounts).find(([path, bornMs]) => present[path] !== bornMs);
  return lost && source + lost[0];
}

/** Tests for writability with a chown that changes nothing. It writes the inode, needs no space and keeps the mtime. */
export async function writeErrorOf(directory: string): Promise<'EROFS' | 'EIO' | undefined> {
  const code = await chown(directory, -1, -1).catch((error: NodeJS.ErrnoException) => error.code);
  return code === 'EROFS' || code === 'EIO' ? code : undefined;
}

/**
 * Returns the worst fault among the disks mounted in the volume, all of which were writable when they were recorded.
 */
export async function diskFaultOf({
  source,
  notes,
}: Pick<LocalVolume, 'source' | 'notes'>): Promise<'failed' | 'read-only' | undefined> {
  const codes = await Promise.all(
    Object.keys(notes?.mounts ?? {}).map((path) => writeErrorOf(source + path)),
  );
  return codes.includes('EIO') ? 'failed' : codes.includes('EROFS') ? 'read-only' : undefined;
}

const answerCheckMs = 10_000;

/** Gives up waiting for `work` once a volume hangs. The program that reads it may never return. */
export function whileAnswering<T>(sources: readonly string[], work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setInterval(
      () => void Promise.all(sources.map((source) => requireAnswers(source))).catch(reject),
      answerCheckMs,
    ).unref();
    void work.then(resolve, reject).finally(() => clearInterval(timer));
  });
}

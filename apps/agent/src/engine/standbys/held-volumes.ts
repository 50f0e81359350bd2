/** Finds users of a volume that the runtime does not know. They would follow its directory into a standby, and write there. */
import { containsPath, originOf, readMounts } from '#libs/runtime';
import { execFile } from 'node:child_process';
import { constants, lstat, readdir, readlink } from 'node:fs/promises';
import { promisify } from 'node:util';

/** Limits the search, because a share that is mounted in the volume may hang. */
const searchMsMax = 30_000;

/** True if any process has mounted the directory, or has its working directory, its root or a writable file in it. */
export async function isHeldOpen(directory: string): Promise<boolean> {
  const place = originOf(await readMounts(), directory);
  const tables = new Map<string, Awaited<ReturnType<typeof readMounts>>>();
  const holds = async (pid: string): Promise<boolean> => {
    // Key the mount tables by root too, because a process sees only the mounts below its root.
    const key = `${await readlink(`/proc/${pid}/ns/mnt`)} ${await readlink(`/proc/${pid}/root`)}`;
    const isOwn = key.startsWith(await readlink('/proc/self/ns/mnt'));
    const mounts = tables.get(key) ?? (await readMounts(isOwn ? 'self' : pid));
    tables.set(key, mounts);
    if (mounts.some(({ origin }) => containsPath(place, origin))) return true;
    const isWriter = async (link: string): Promise<boolean> => {
      const path = await readlink(link);
      if (!path.includes('/_data') || !containsPath(place, originOf(mounts, path))) return false;
      return ((await lstat(link)).mode & constants.S_IWUSR) !== 0;
    };
    const links = ['cwd', 'root', ...(await readdir(`/proc/${pid}/fd`)).map((fd) => `fd/${fd}`)];
    return (
      await Promise.all(links.map((link) => isWriter(`/proc/${pid}/${link}`).catch(() => false)))
    ).includes(true);
  };
  for (const name of await readdir('/proc'))
    if (/^\d+$/.test(name) && (await holds(name).catch(() => false))) return true;
  return false;
}

/** Compares ctime, which is the only time of a file that programs cannot set. */
export async function hasChangedSince(directory: string, atMs: number): Promise<boolean> {
  const args = [directory, '-newerct', `@${(atMs + 1) / 1_000}`, '-print', '-quit'];
  return (
    (await promisify(execFile)('find', args, { signal: AbortSignal.timeout(searchMsMax) })).stdout !== ''
  );
}

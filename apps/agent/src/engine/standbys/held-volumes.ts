/** Finds users of a volume that the runtime does not know. They would follow its directory into a standby, and write there. */
import { constants, lstat, readdir, readFile, readlink, stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';

/** True if the volume's directory is mounted elsewhere, or has a process's working directory or a file open for writing. */
export async function isHeldOpen(directory: string): Promise<boolean> {
  const tail = `/${basename(dirname(directory))}/_data/`;
  // A mount's root is relative to its file system.
  const isRoot = (root = ''): boolean => {
    const at = `${root}/`.indexOf(tail);
    return at >= 0 && `${directory}/`.endsWith(root.slice(0, at) + tail);
  };
  const mounts = (await readFile('/proc/self/mountinfo', 'utf8')).split('\n');
  if (mounts.some((line) => isRoot(line.split(' ')[3]))) return true;
  const isWriter = async (link: string): Promise<boolean> => {
    const target = `${await readlink(link)}/`;
    if (!target.includes(tail) || ((await lstat(link)).mode & constants.S_IWUSR) === 0) return false;
    // A container that mounts all volumes has them under another path.
    const own = `${directory}/${target.slice(target.indexOf(tail) + tail.length, -1)}`;
    const [open, here] = await Promise.all([stat(link), stat(own)]);
    return open.dev === here.dev && open.ino === here.ino;
  };
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const files = (await readdir(`/proc/${pid}/fd`).catch(() => [])).map((fd) => `fd/${fd}`);
    const found = ['cwd', ...files].map((link) => isWriter(`/proc/${pid}/${link}`).catch(() => false));
    if ((await Promise.all(found)).includes(true)) return true;
  }
  return false;
}

/**
 * Fills a new volume with the image's files at its mount point, as Docker does. The layers are mounted as an overlay,
 * so that overlay's own rules (whiteouts, opaque directories) apply and every attribute is kept. That happens in a
 * temporary mount namespace, so nothing stays mounted if the copy is killed.
 */
import { removeAnyTree } from '#libs/files';
import { EnxameError } from '#libs/model';
import { execFile } from 'node:child_process';
import { closeSync, constants, openSync } from 'node:fs';
import { chmod, lchown, mkdir, mkdtemp, readdir, rename, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { LayeredRoot } from '../plan/layered-root.js';

const run = promisify(execFile);
const copyMsMax = 600_000;

/**
 * Short layer names keep the options within the one page that mount(2) accepts. `$1` is the path in the image, `$2` the
 * lower dirs, `$3` the destination, and `$4` is 1 if there is only one layer.
 */
const script = `
set -eu
if [ "$4" = 1 ]; then mount --bind 0 root; else mount -t overlay -o "ro,lowerdir=$2" overlay root; fi
cp -a -- "root$1/." "$3/"
`;

/**
 * Fills `dataDir` if it is empty and the image has a directory at `target`. `stagingDir` must be on the same file
 * system. Entries are moved in one by one, so a container that writes to the volume meanwhile loses nothing.
 */
export async function copyUp(options: {
  rootLayers: readonly string[];
  target: string;
  dataDir: string;
  stagingDir: string;
}): Promise<void> {
  if ((await readdir(options.dataDir)).length > 0) return;
  const found = new LayeredRoot(options.rootLayers).find(options.target);
  if (found === undefined || !found.stats.isDirectory()) return;
  await mkdir(options.stagingDir, { recursive: true, mode: 0o700 });
  const work = await mkdtemp(join(options.stagingDir, 'copy-'));
  try {
    await mkdir(join(work, 'root'));
    await mkdir(join(work, 'data'));
    for (const [index, layer] of options.rootLayers.entries())
      await symlink(layer, join(work, String(index)));
    const lower = options.rootLayers.map((_layer, index) => String(index)).join(':');
    const isOne = options.rootLayers.length === 1 ? '1' : '0';
    await run(
      'unshare',
      ['--mount', '--propagation', 'private', 'sh', '-c', script, 'sh', found.path, lower, 'data', isOne],
      { cwd: work, timeout: copyMsMax, killSignal: 'SIGKILL' },
    );
    for (const name of await readdir(join(work, 'data'))) {
      await rename(join(work, 'data', name), join(options.dataDir, name));
    }
    await lchown(options.dataDir, found.stats.uid, found.stats.gid);
    await chmod(options.dataDir, found.stats.mode & 0o7777);
  } catch (error) {
    throw new EnxameError(
      'internal',
      `cannot copy ${options.target} from the image into the volume mounted at that path`,
      {
        cause: error,
      },
    );
  } finally {
    await removeAnyTree(work);
  }
}

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW } = constants;

/**
 * Calls `use` with a path to the directory at `subpath` in a volume, if there is one. The path keeps referring to that
 * directory even if a container renames or replaces its parents meanwhile.
 */
export async function withFolderInside(
  volume: string,
  subpath: string,
  use: (folder: string) => Promise<void>,
): Promise<void> {
  const found = new LayeredRoot([volume]).find(subpath);
  if (found === undefined || !found.stats.isDirectory()) return;
  let folder = openSync(volume, O_RDONLY | O_DIRECTORY);
  try {
    for (const name of found.path.split('/').filter((part) => part !== '')) {
      const next = openSync(`/proc/self/fd/${folder}/${name}`, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
      closeSync(folder);
      folder = next;
    }
    // The dot makes the path refer to the directory itself, not to the kernel's link to it.
    await use(`/proc/self/fd/${folder}/.`);
  } finally {
    closeSync(folder);
  }
}

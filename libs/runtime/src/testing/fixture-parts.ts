/** Shared by the fixtures of this library: paths, a root to run programs in, and waiting for states. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { copyFile, mkdir, symlink } from 'node:fs/promises';
import { join } from 'node:path';

const busybox = '/bin/busybox';

/** Also works from the compiled file in `dist`. */
export function repositoryRoot(): string {
  let folder = import.meta.dirname;
  while (!existsSync(join(folder, 'package.json'))) folder = join(folder, '..');
  return folder;
}

/** Creates a root with Debian's static busybox and all its applet links in `bin`, plus these directories. */
export async function makeBusyboxRoot(folder: string, names: readonly string[]): Promise<void> {
  for (const name of ['bin', ...names]) await mkdir(join(folder, name), { recursive: true });
  await copyFile(busybox, join(folder, 'bin/busybox'));
  const applets = execFileSync(busybox, ['--list'], { encoding: 'utf8' }).trim().split('\n');
  for (const applet of applets) {
    if (applet !== 'busybox') await symlink('busybox', join(folder, 'bin', applet));
  }
}

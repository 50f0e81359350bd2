/**
 * The docker CLI that the package installs on machines without one: Debian 12 and Ubuntu only ship it together with dockerd.
 * Debian 13's build needs nothing but glibc 2.34, like the rest of the package.
 */
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { aptOptionsOf } from '../setup/other-release.mjs';
import { run } from './run.mjs';

/** Returns the directory into which Debian's package is unpacked. */
export function provideDockerCli(cache, { debian }) {
  const directory = join(cache, debian);
  if (existsSync(directory)) return directory;
  const download = `${directory}.new`;
  rmSync(download, { recursive: true, force: true });
  mkdirSync(download, { recursive: true });
  const options = [...aptOptionsOf('trixie', 'deb', download), '-o', `APT::Architecture=${debian}`];
  run('apt-get', [...options, 'update', '-q']);
  run('apt-get', [...options, 'download', '-q', 'docker-cli'], { cwd: download });
  for (const file of readdirSync(download).filter((name) => name.endsWith('.deb')))
    run('dpkg', ['-x', join(download, file), join(download, 'files')]);
  renameSync(join(download, 'files'), directory);
  rmSync(download, { recursive: true });
  return directory;
}

/**
 * `node machine-root.mjs LINK` provides the root file system of the machines that tests boot: a stock Debian 12.
 * Building it takes a minute and a half, so LINK is a symlink into the cache.
 */
import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname } from 'node:path';
import { run } from '../package/run.mjs';
import { cachedDirectory } from './cache.mjs';
import { machinePackages } from './packages.mjs';

const release = 'bookworm';
const key = '/usr/share/keyrings/debian-archive-keyring.gpg';
const source = `deb [signed-by=${key}] http://deb.debian.org/debian ${release} main`;

const options = [
  '--mode=root',
  '--variant=minbase',
  '--format=directory',
  `--include=${machinePackages.map(({ name }) => name).join(',')}`,
  '--aptopt=Apt::Install-Recommends "false"',
  // Tests read no manuals.
  '--dpkgopt=path-exclude=/usr/share/man/*',
  '--dpkgopt=path-exclude=/usr/share/doc/*',
  '--dpkgopt=path-exclude=/usr/share/locale/*',
  '--dpkgopt=force-unsafe-io',
  // Stock servers have no Docker. A test that needs dockerd installs these packages on one machine.
  '--customize-hook=chroot "$1" apt-get clean',
  '--customize-hook=chroot "$1" apt-get install -qq --download-only docker.io',
  '--customize-hook=mkdir "$1"/opt/docker.io && mv "$1"/var/cache/apt/archives/*.deb "$1"/opt/docker.io',
  // Disable all services. Each test starts the ones that it needs.
  '--customize-hook=rm -rf "$1"/etc/systemd/system/*.wants',
];

const root = cachedDirectory('machine', [source, options], (directory) => {
  // mmdebstrap mounts /proc and /sys in the directory; a private namespace keeps them from outliving it.
  run('unshare', [
    '--mount',
    '--propagation',
    'private',
    'mmdebstrap',
    ...options,
    release,
    directory,
    source,
  ]);
});
const [link = ''] = process.argv.slice(2);
mkdirSync(dirname(link), { recursive: true });
rmSync(link, { recursive: true, force: true });
symlinkSync(root, link);
console.log(`Debian 12 in ${root}`);

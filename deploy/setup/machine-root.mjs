/**
 * The root file system of the machines that tests boot: Debian 12 as users have it, made of its packages and never a part of
 * this machine.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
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
  // Tests read no manuals, and a root that a crash has spoiled is made again.
  '--dpkgopt=path-exclude=/usr/share/man/*',
  '--dpkgopt=path-exclude=/usr/share/doc/*',
  '--dpkgopt=path-exclude=/usr/share/locale/*',
  '--dpkgopt=force-unsafe-io',
  // Stock servers have no Docker. A test that needs dockerd installs these packages on one machine.
  '--customize-hook=chroot "$1" apt-get clean',
  '--customize-hook=chroot "$1" apt-get install -qq --download-only docker.io',
  '--customize-hook=mkdir "$1"/opt/docker.io && mv "$1"/var/cache/apt/archives/*.deb "$1"/opt/docker.io',
  // Which services run is for the tests to say.
  '--customize-hook=rm -rf "$1"/etc/systemd/system/*.wants',
];

/**
 * `folder`: build/tools/machine. Making it takes a minute and a half of one processor. mmdebstrap writes into a file, as a full pipe
 * would stop it while the caller is held up by other commands.
 */
export async function provideMachineRoot(folder) {
  const stampFile = `${folder}.sha256`;
  const hash = createHash('sha256')
    .update(JSON.stringify([source, options]))
    .digest('hex');
  if (existsSync(folder) && existsSync(stampFile) && readFileSync(stampFile, 'utf8') === hash)
    return 'present';
  const unfinished = `${folder}.new`;
  for (const path of [stampFile, folder, unfinished]) rmSync(path, { recursive: true, force: true });
  await makeRoot(unfinished, `${folder}.log`);
  renameSync(unfinished, folder);
  writeFileSync(stampFile, hash);
  return `Debian 12 in ${folder}`;
}

async function makeRoot(folder, logFile) {
  mkdirSync(dirname(logFile), { recursive: true });
  const log = openSync(logFile, 'w');
  // It mounts /proc and /sys in the folder: nobody else shall see them, who may remove the clone when this was killed.
  const command = ['--mount', '--propagation', 'private', 'mmdebstrap', ...options, release, folder, source];
  const program = spawn('unshare', command, { stdio: ['ignore', log, log] });
  closeSync(log);
  const end = () => program.kill();
  process.once('exit', end);
  const [status, signal] = await once(program, 'close');
  process.off('exit', end);
  if (status === 0) return;
  const lastLines = readFileSync(logFile, 'utf8').trimEnd().split('\n').slice(-15).join('\n');
  throw new Error(`mmdebstrap exited with ${status ?? signal} (${logFile})\n${lastLines}`);
}

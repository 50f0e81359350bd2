/**
 * Provides third-party Docker API clients for the compatibility tests. An unavailable client does not fail the setup:
 * the reason is recorded in missing.json, and the client's test reports it.
 */
import { execFile, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { cachedDirectory } from './cache.mjs';
import { unpackConda } from './conda.mjs';
import { downloadedFile } from './other-release.mjs';

export const npmClients = ['dockerode@5.0.1', '@docker/node-sdk@0.0.17', 'testcontainers@11.14.0'];
const debianClients = [
  { client: 'docker-sdk-python', probe: ['python3', ['-c', 'import docker']], packages: ['python3-docker'] },
  { client: 'compose-1', probe: ['docker-compose', ['version']], packages: ['docker-compose'] },
];
/** Image tools. Their shared libraries come with skopeo, which setup installs. */
const imageTools = ['buildah', 'umoci'];
/** The newest docker CLI and plugins of conda-forge, by their paths in the clients' folder. */
const dockerPrograms = {
  'bin/docker': {
    name: 'docker-cli',
    version: '29.5.2',
    build: 'h280c20c_0',
    sha256: '6b952a650bc9e75b03146765cad68dae96c2adc05b29485ce677bdf430826c86',
  },
  'cli-plugins/docker-compose': {
    name: 'docker-compose',
    version: '5.5.1',
    build: 'hfc2019e_0',
    sha256: '3e0d851dd1a79de75ae7b07d4821179dac2724d870a76b207a6832670bec1bc0',
  },
  'cli-plugins/docker-buildx': {
    name: 'docker-buildx',
    version: '0.34.1',
    build: 'hfc2019e_0',
    sha256: '513866761c507bf6f74fa658f8b6ac20e4a91d83ac4bd0eb8bec54d217e60dc4',
  },
};

function run(command, args, options = {}) {
  const result = spawnSync(command, args, { encoding: 'utf8', timeout: 300_000, ...options });
  if (result.status === 0) return result.stdout;
  throw new Error(`${command} ${args[0]}: ${result.error?.message ?? result.stderr.trim().slice(-300)}`);
}

function succeeds([command, args]) {
  return spawnSync(command, args, { stdio: 'ignore', timeout: 30_000 }).status === 0;
}

function provideDebian({ probe, packages }, aptUpdate) {
  if (succeeds(probe)) return;
  aptUpdate();
  run('apt-get', ['install', '-y', '-q', '--no-install-recommends', ...packages], {
    env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' },
  });
}

function provideDocker(folder) {
  for (const [path, conda] of Object.entries(dockerPrograms)) {
    const unpacked = cachedDirectory(conda.name, conda, (result) => unpackConda(conda, result));
    const program = readdirSync(unpacked, { recursive: true, withFileTypes: true }).find(
      (entry) => entry.isFile() && entry.name === basename(path),
    );
    if (!program) throw new Error(`the package ${conda.name} has no ${basename(path)}`);
    const target = join(folder, path);
    if (conda.name !== 'docker-buildx') cpSync(join(program.parentPath, program.name), target);
    else {
      // This build calls itself v0.0.0, which Compose refuses, so a script gives the CLI its real version.
      const real = join(folder, 'buildx');
      cpSync(join(program.parentPath, program.name), real);
      const script = `[ "$1" = docker-cli-plugin-metadata ] || exec '${real}' "$@"\n'${real}' "$1" | sed s/v0.0.0+unknown/v${conda.version}/`;
      writeFileSync(target, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    }
  }
}

/** Unpacks one program of a Debian package without installing it. */
function provideUnpacked(folder, name, aptUpdate) {
  if (existsSync(join(folder, 'bin', name))) return;
  aptUpdate();
  const unpacked = join(folder, name);
  for (const path of [unpacked, join(folder, 'bin')]) mkdirSync(path, { recursive: true });
  run('apt-get', ['-o', 'APT::Sandbox::User=root', 'download', '-q', name], { cwd: unpacked });
  run('dpkg', ['-x', downloadedFile(unpacked, '.deb'), unpacked]);
  if (!succeeds([join(unpacked, 'usr/bin', name), ['--version']]))
    throw new Error(`${name} was unpacked but does not run`);
  run('cp', [join(unpacked, 'usr/bin', name), join(folder, 'bin', name)]);
  rmSync(unpacked, { recursive: true, force: true });
}

/** Unpacks Ansible's Docker modules without installing them. They run standalone and need only python3-docker. */
function provideAnsible(folder, aptUpdate) {
  provideDebian(
    { probe: ['/usr/bin/python3', ['-c', 'import docker, requests']], packages: ['python3-docker'] },
    aptUpdate,
  );
  if (existsSync(join(folder, 'usr/lib/python3/dist-packages/ansible_collections/community/docker'))) return;
  const debs = join(folder, 'debs');
  mkdirSync(debs, { recursive: true });
  run('apt-get', ['-o', 'APT::Sandbox::User=root', 'download', '-q', 'ansible', 'ansible-core'], {
    cwd: debs,
  });
  // The collections have 20,000 files, so unpack only the one for Docker.
  const wanted = './usr/lib/python3/dist-packages/ansible';
  const unpack = 'dpkg --fsys-tarfile "$1" | tar -x -C "$2" "$3"';
  for (const [name, path = ''] of [
    ['ansible_', `${wanted}_collections/community/docker`],
    ['ansible-core_', wanted],
  ]) {
    run('sh', ['-c', unpack, 'sh', downloadedFile(debs, name), folder, path]);
  }
  rmSync(debs, { recursive: true, force: true });
}

/** Asynchronous, so that npm runs while the Debian packages download. */
async function provideNpm(folder) {
  if (existsSync(join(folder, 'node_modules', 'testcontainers'))) return;
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{"private":true}\n');
  const args = ['install', '--save-exact', '--no-audit', '--no-fund', '--ignore-scripts', ...npmClients];
  await promisify(execFile)('npm', args, { cwd: folder, timeout: 300_000 });
}

/** `folder`: build/tools/clients. Only the release tests use the SDKs, Compose 1 and Ansible. */
export async function provideClients(folder, aptUpdate, { forRelease }) {
  const missing = {};
  const attempt = (client, provide) => {
    try {
      provide();
    } catch (error) {
      missing[client] = error.message;
    }
  };
  attempt('cli-plugins', () => provideDocker(folder));
  for (const name of imageTools)
    attempt(name, () => provideUnpacked(join(folder, 'images'), name, aptUpdate));
  if (forRelease) {
    const npm = provideNpm(join(folder, 'npm')).catch((error) => {
      missing.npm = error.message;
    });
    for (const entry of debianClients) attempt(entry.client, () => provideDebian(entry, aptUpdate));
    attempt('ansible', () => provideAnsible(join(folder, 'ansible'), aptUpdate));
    await npm;
  }
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'missing.json'), `${JSON.stringify(missing, null, 2)}\n`);
  const names = Object.keys(missing);
  return names.length === 0 ? 'present' : `without ${names.join(', ')}: see build/tools/clients/missing.json`;
}

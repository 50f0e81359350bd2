/**
 * Provides third-party Docker API clients for the compatibility tests. An unavailable client does not fail the setup:
 * the reason is recorded in missing.json, and the client's test reports it.
 */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { aptOptionsOf, downloadedFile } from './other-release.mjs';

export const npmClients = ['dockerode@5.0.1', '@docker/node-sdk@0.0.17', 'testcontainers@11.14.0'];
const debianClients = [
  { client: 'docker-sdk-python', probe: ['python3', ['-c', 'import docker']], packages: ['python3-docker'] },
  { client: 'compose-1', probe: ['docker-compose', ['version']], packages: ['docker-compose'] },
];
/** Image tools. Their shared libraries come with skopeo, which setup installs. */
const imageTools = ['buildah', 'umoci'];
/** Plugins of the docker CLI. Each package is named after its program. Debian 12 has none of them. */
const cliPlugins = ['docker-compose', 'docker-buildx'];
const pluginRelease = 'trixie';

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

/**
 * Unpacks the plugins from the next Debian release without installing them. That release's apt lists stay in a separate
 * directory.
 */
function providePlugins(folder) {
  const plugins = join(folder, 'cli-plugins');
  const missing = cliPlugins.filter((name) => !existsSync(join(plugins, name)));
  if (missing.length === 0) return;
  const apt = join(folder, 'apt');
  const options = aptOptionsOf(pluginRelease, 'deb', apt);
  run('apt-get', [...options, 'update', '-q']);
  run('apt-get', [...options, 'download', '-q', ...missing], { cwd: apt });
  mkdirSync(plugins, { recursive: true });
  for (const file of readdirSync(apt).filter((name) => name.endsWith('.deb')))
    run('dpkg', ['-x', join(apt, file), join(apt, 'root')]);
  for (const name of missing)
    run('cp', [join(apt, 'root/usr/libexec/docker/cli-plugins', name), join(plugins, name)]);
  rmSync(apt, { recursive: true, force: true });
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
  attempt('cli-plugins', () => providePlugins(folder));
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

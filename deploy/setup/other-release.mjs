/**
 * Downloads and unpacks packages of another Debian release without installing them. apt uses separate package lists for
 * this.
 */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../package/run.mjs';

const key = '/usr/share/keyrings/debian-archive-keyring.gpg';

/**
 * Returns options for apt-get, which downloads into its working directory. `folder` holds the package lists. `kind` is
 * `deb` for packages or `deb-src` for sources. `security` adds the release's security updates.
 */
export function aptOptionsOf(release, kind, folder, { security = false } = {}) {
  for (const name of ['lists/partial', 'cache/archives/partial'])
    mkdirSync(join(folder, name), { recursive: true });
  const sources = join(folder, 'sources.list');
  const suites = [`debian ${release}`, ...(security ? [`debian-security ${release}-security`] : [])];
  writeFileSync(
    sources,
    suites.map((suite) => `${kind} [signed-by=${key}] http://deb.debian.org/${suite} main\n`).join(''),
  );
  return [
    `Dir::Etc::sourcelist=${sources}`,
    'Dir::Etc::sourceparts=/dev/null',
    `Dir::State::lists=${join(folder, 'lists')}`,
    `Dir::Cache=${join(folder, 'cache')}`,
    // Turn apt's package cache on. Container images turn it off, and each call would then read the lists again.
    'Dir::Cache::pkgcache=pkgcache.bin',
    'APT::Sandbox::User=root',
  ].flatMap((option) => ['-o', option]);
}

/** While a mirror synchronizes, its index can list a security update whose files have not arrived yet. */
const retryDelaysSeconds = [15, 45, 120];

/** Updates apt's lists and runs an apt-get command that downloads into `folder`. Retries if the mirror lacks a listed file. */
export function downloadFromMirror(options, command, folder, delaysSeconds = retryDelaysSeconds) {
  run('apt-get', [...options, '-q', 'update', '--error-on=any']);
  try {
    run('apt-get', [...options, '-q', ...command], { cwd: folder });
  } catch (error) {
    if (!/\b404 +Not Found/.test(error.message)) throw error;
    const [delay, ...later] = delaysSeconds;
    if (delay === undefined)
      throw new Error(
        `${error.message}\nDebian's mirror lists a file that it does not have. Try again later.`,
      );
    run('sleep', [String(delay)]);
    downloadFromMirror(options, command, folder, later);
  }
}

/** Unpacks packages into `folder`, with their security updates and without their dependencies. Returns their versions by name. */
export function unpackPackages(release, names, folder, architecture) {
  const download = join(folder, 'download');
  const settings = [
    `APT::Architecture=${architecture}`,
    `APT::Architectures=${architecture}`,
    'Acquire::Languages=none',
    'Dir::State::status=/dev/null',
  ];
  const options = [
    ...aptOptionsOf(release, 'deb', download, { security: true }),
    ...settings.flatMap((setting) => ['-o', setting]),
  ];
  downloadFromMirror(options, ['download', ...names], download);
  const files = readdirSync(download).filter((name) => name.endsWith('.deb'));
  for (const file of files) run('dpkg', ['-x', join(download, file), folder]);
  rmSync(download, { recursive: true });
  return Object.fromEntries(files.map((file) => decodeURIComponent(file).split('_', 2)));
}

/** The path of a file that apt has downloaded into `folder`. Its name contains a version that we do not know. */
export function downloadedFile(folder, namePart) {
  const name = readdirSync(folder).find((entry) => entry.includes(namePart));
  if (name === undefined) throw new Error(`apt downloaded no file named *${namePart}* into ${folder}`);
  return join(folder, name);
}

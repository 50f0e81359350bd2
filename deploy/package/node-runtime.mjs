/**
 * The Node.js that packages ship, pinned by checksum in node-runtime.json. For amd64 it is conda-forge's build with its shared
 * libraries. For arm64 it is the official build as a third party has repackaged it on npm.
 */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { cachedDirectory } from '../setup/cache.mjs';
import { requireChecksum, unpackConda } from '../setup/conda.mjs';
import { run } from './run.mjs';

const pins = JSON.parse(readFileSync(new URL('node-runtime.json', import.meta.url), 'utf8'));
const installedPrefix = '/usr/lib/enxame';

/** Returns the directory whose contents belong in /usr/lib/enxame, and the components in it. */
export function provideNode({ debian, triplet }) {
  const inputs = [pins[debian], readFileSync(new URL(import.meta.url), 'utf8')];
  const directory = cachedDirectory(`node-${debian}`, inputs, (result) => {
    const [work, files] = [join(result, 'work'), join(result, 'files')];
    for (const each of [work, join(files, 'bin')]) mkdirSync(each, { recursive: true });
    const components = debian === 'amd64' ? fromCondaForge(work, files, triplet) : fromNpm(work, files);
    writeFileSync(join(result, 'components.json'), JSON.stringify(components));
    rmSync(work, { recursive: true });
  });
  const components = JSON.parse(readFileSync(join(directory, 'components.json'), 'utf8'));
  return { files: join(directory, 'files'), components };
}

function fromNpm(work, files) {
  const { name, version, sha256 } = pins.arm64;
  const archive = join(work, run('npm', ['pack', '--silent', `${name}@${version}`], { cwd: work }).trim());
  requireChecksum(archive, sha256);
  run('tar', ['-xzf', archive, '-C', work, 'package/bin/node', 'package/LICENSE']);
  copyFileSync(join(work, 'package/bin/node'), join(files, 'bin/node'));
  const notice = readFileSync(join(work, 'package/LICENSE'), 'utf8');
  return [{ name: 'nodejs', version, license: 'MIT', purl: `pkg:npm/${name}@${version}`, notice }];
}

function fromCondaForge(work, files, triplet) {
  const components = pins.amd64.map((pin) => unpackCondaPackage(pin, work));
  mkdirSync(join(files, 'lib'));
  // The loop also visits the libraries that it adds. Those that no package has belong to glibc.
  const needed = new Set(['bin/node']);
  for (const path of needed) {
    if (!existsSync(join(work, path))) continue;
    copyFileSync(join(work, path), join(files, path));
    for (const [, name] of run('readelf', ['-d', join(work, path)]).matchAll(/\(NEEDED\).*\[(.+)\]/g))
      needed.add(`lib/${name}`);
  }
  // Nine tenths of this library are debugging information.
  run(`${triplet}-strip`, ['--strip-debug', join(files, 'lib/libstdc++.so.6')]);
  if (process.arch === 'x64') writeStartupSnapshot(files);
  return components;
}

/**
 * Official builds of Node.js contain this snapshot, but conda-forge's does not, and so compiles its own library at every start.
 * The seed, which official builds use too, makes the file reproducible. A process that starts from it draws new seeds.
 */
function writeStartupSnapshot(files) {
  const output = ['--snapshot-blob', join(files, 'lib/node.snapshot')];
  const args = ['--random_seed=42', ...output, '--build-snapshot', 'node:generate_default_snapshot'];
  run(join(files, 'bin/node'), args, { env: {} });
}

function unpackCondaPackage(pin, cwd) {
  const { name, version, license } = pin;
  const licenseDirectories = ['info/licenses', 'share/licenses'].map((path) => join(cwd, path));
  for (const directory of licenseDirectories) rmSync(directory, { recursive: true, force: true });
  const purl = unpackConda(pin, cwd);
  for (const file of JSON.parse(readFileSync(join(cwd, 'info/paths.json'), 'utf8')).paths)
    if (file.file_mode === 'binary') replacePrefix(join(cwd, file['_path']), file.prefix_placeholder);
  const texts = licenseDirectories
    .filter((directory) => existsSync(directory))
    .flatMap((directory) => readdirSync(directory, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map((entry) => readFileSync(join(entry.parentPath, entry.name), 'utf8'));
  if (license.includes('GCC-exception'))
    texts.push(
      `Source: https://ftp.gnu.org/gnu/gcc/gcc-${version}/`,
      'Licence: /usr/share/common-licenses/GPL-3',
    );
  return { name, version, license, purl, notice: texts.join('\n') };
}

/**
 * Replaces the build directory in a binary's strings, as conda does. Otherwise OpenSSL would look for its configuration and
 * modules below /home/conda, which a user of that name can write.
 */
function replacePrefix(file, placeholder) {
  const bytes = readFileSync(file);
  for (let start = bytes.indexOf(placeholder); start !== -1; start = bytes.indexOf(placeholder, start)) {
    const end = bytes.indexOf(0, start);
    const text = bytes.toString('latin1', start, end).replaceAll(placeholder, installedPrefix);
    bytes.fill(0, start, end).write(text, start, 'latin1');
  }
  writeFileSync(file, bytes);
}

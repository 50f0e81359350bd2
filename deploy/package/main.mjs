#!/usr/bin/env node
/**
 * `npm run package [-- amd64 arm64 deb tarball client]` builds a .deb and a tarball for each architecture, and the client,
 * in build/package. Naming `deb` or `tarball` builds only the kinds that are named. The build is reproducible.
 */
import { copyFileSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { architectures } from './architectures.mjs';
import { makeDebianPackage, makeTarball } from './archives.mjs';
import { makeClientPackage } from './client.mjs';
import { provideDockerCli } from './docker-cli.mjs';
import { layOutFiles } from './files.mjs';
import { buildHaproxy } from './haproxy-build.mjs';
import { buildNativePrograms } from './native-programs.mjs';
import { provideNode } from './node-runtime.mjs';
import { provideRestic } from './restic.mjs';
import { run } from './run.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const output = join(root, 'build', 'package');

const given = process.argv.slice(2);
const wanted = given.filter((name) => !['deb', 'tarball', 'client'].includes(name));
/** @param {string} kind */
const builds = (kind) => given.includes(kind) || !(given.includes('deb') || given.includes('tarball'));
const makers = [...(builds('deb') ? [makeDebianPackage] : []), ...(builds('tarball') ? [makeTarball] : [])];
for (const name of wanted.filter((name) => !(name in architectures))) {
  console.error(`unknown architecture "${name}": choose ${Object.keys(architectures).join(' or ')}`);
  process.exit(2);
}
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
/** Every file in a package gets the time of the newest commit. */
const builtAtSeconds = Number(run('git', ['log', '-1', '--format=%ct'], { cwd: root }).trim());

const names = wanted.length > 0 ? wanted : Object.keys(architectures);
// npm passes the architectures only to this script, so the set-up before it cannot know whether it needs this.
if (names.includes('arm64'))
  run(process.execPath, [join(root, 'deploy/setup/setup.mjs'), '--cross-compiler']);

for (const name of names) {
  const architecture = architectures[name];
  const folder = join(output, name);
  mkdirSync(folder, { recursive: true });
  buildNativePrograms({ root, folder, architecture });
  const demo = join(folder, 'demo');
  run(process.execPath, [join(root, 'deploy/demo/build-image.mjs'), demo], {
    env: { ...process.env, CC: `${architecture.triplet}-gcc`, DEMO_ARCH: name },
  });
  const node = provideNode(architecture);
  const dockerCli = provideDockerCli(join(output, 'docker-cli'), architecture);
  const restic = provideRestic(architecture);
  const haproxy = buildHaproxy(architecture);
  // The GPL requires HAProxy's source to be published wherever the package is.
  copyFileSync(join(haproxy, 'source.tar'), join(output, `haproxy-source_${version}_${name}.tar`));
  const files = join(folder, 'files');
  rmSync(files, { recursive: true, force: true });
  layOutFiles({
    root,
    files,
    native: join(folder, 'native'),
    node,
    dockerCli,
    haproxy,
    restic,
    demo,
    version,
    keyring: process.env.ENXAME_KEYRING,
  });
  copyFileSync(
    join(files, 'usr/lib/enxame/sbom.cdx.json'),
    join(output, `enxame_${version}_${name}.cdx.json`),
  );
  const parts = { files, output, version, architecture: name, builtAtSeconds };
  for (const make of makers) {
    const file = make(parts);
    console.log(`${file} (${Math.ceil(statSync(file).size / 1e6)} MB)`);
  }
}
if (builds('client')) console.log(makeClientPackage(output));

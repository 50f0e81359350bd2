#!/usr/bin/env node
/**
 * `npm run release -- --key KEY [amd64 arm64]` turns a clean commit into build/release: the packages, their checksums and a
 * signed apt repository. It publishes nothing. With `--public-key FILE` instead of a secret key, apt-repository.mjs must add
 * the checksums and the repository later.
 */
import { copyFileSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { gpg, writeAptRepository, writeChecksums, writeKeyring } from './apt-repository.mjs';
import { architectures } from './architectures.mjs';
import { requireSamePrograms } from './notices.mjs';
import { run } from './run.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const output = join(root, 'build/release');
const usage = `usage: npm run release -- --key KEY|--public-key FILE [${Object.keys(architectures).join(' ')}]`;
const git = (...args) => run('git', args, { cwd: root }).trimEnd();

function readArguments() {
  const { values, positionals } = parseArgs({
    options: { key: { type: 'string' }, 'public-key': { type: 'string' } },
    allowPositionals: true,
  });
  if (!values.key && !values['public-key'])
    throw new Error(`--key is missing: the fingerprint of the gpg key to sign with\n${usage}`);
  const unknown = positionals.find((name) => !Object.hasOwn(architectures, name));
  if (unknown !== undefined) throw new Error(`unknown architecture "${unknown}"\n${usage}`);
  const wanted = positionals.length > 0 ? positionals : Object.keys(architectures);
  return { key: values.key, publicKey: values['public-key'], wanted };
}

function requireCleanCommit() {
  const changes = git('status', '--porcelain');
  if (changes !== '')
    throw new Error(`a release must be built from a commit, but these files have changed:\n${changes}`);
}

/** Returns whether the commit has the version's tag. */
function checkTags(version) {
  const own = `v${version}`;
  const tags = git('tag', '--points-at', 'HEAD', '--list', 'v*').split('\n').filter(Boolean);
  if (tags.includes(own)) return true;
  if (tags.length > 0)
    throw new Error(`the commit is tagged ${tags.join(', ')}, but package.json has version ${version}`);
  if (git('tag', '--list', own) !== '')
    throw new Error(
      `${own} is the tag of another commit. Raise the version in package.json, or check out that tag`,
    );
  return false;
}

function releaseNotes(version) {
  const sections = readFileSync(join(root, 'CHANGELOG.md'), 'utf8').split(/^## /m);
  const under = (title) =>
    sections
      .find((section) => section.startsWith(`${title}\n`))
      ?.slice(title.length)
      .trim();
  const [notes, unreleased] = [under(version), under('Unreleased')];
  if (!notes) throw new Error(`CHANGELOG.md has no notes under "## ${version}"`);
  // Include the unreleased changes in the notes, because the packages contain them.
  return unreleased
    ? `## Changes since ${version}\n\n${unreleased}\n\n## ${version}\n\n${notes}\n`
    : `${notes}\n`;
}

function requireKey(key) {
  try {
    gpg(key, ['--clearsign'], { input: 'test' });
  } catch (error) {
    throw new Error(`cannot sign with the key "${key}": ${error.message}`);
  }
}

function release() {
  const { key, publicKey, wanted } = readArguments();
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  requireCleanCommit();
  const isTagged = checkTags(version);
  const notes = releaseNotes(version);
  if (key) requireKey(key);
  const keyring = join(root, 'build/enxame.gpg');
  writeKeyring(keyring, key ? gpg(key, ['--armor', '--export', key]) : readFileSync(publicKey ?? ''));

  const unfinished = `${output}.new`;
  for (const old of [output, unfinished]) rmSync(old, { recursive: true, force: true });
  // The programs record their commit and its tag.
  run(process.execPath, ['deploy/setup/build-typescript.mjs'], { cwd: root });
  run(process.execPath, ['deploy/package/main.mjs', ...wanted], {
    cwd: root,
    env: { ...process.env, ENXAME_KEYRING: keyring },
  });
  requireCleanCommit();
  const sbomOf = (name) =>
    JSON.parse(readFileSync(join(root, `build/package/enxame_${version}_${name}.cdx.json`), 'utf8'));
  requireSamePrograms(Object.fromEntries(wanted.map((name) => [name, sbomOf(name)])));

  mkdirSync(unfinished);
  const files = wanted.flatMap((name) => [
    `enxame_${version}_${name}.deb`,
    `enxame-${version}-${name}.tar.gz`,
    `enxame_${version}_${name}.cdx.json`,
    `haproxy-source_${version}_${name}.tar`,
  ]);
  for (const name of [...files, `enxame-client-${version}.tgz`])
    copyFileSync(join(root, 'build/package', name), join(unfinished, name));
  writeFileSync(join(unfinished, 'NOTES.md'), notes);
  if (key) {
    writeAptRepository(unfinished, key);
    writeChecksums(unfinished, key);
  }
  renameSync(unfinished, output);
  console.log(`Enxame ${version} for ${wanted.join(' and ')} is in ${output}`);
  if (!isTagged)
    console.log(`The commit has no tag v${version}, so the programs add its hash to their version.`);
}

try {
  release();
} catch (error) {
  console.error(`Cannot make the release: ${error.message}`);
  process.exitCode = 1;
}

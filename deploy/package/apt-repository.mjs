#!/usr/bin/env node
/**
 * `node apt-repository.mjs DIRECTORY KEY` turns a directory of packages into a signed apt repository. It is a flat one, without
 * subdirectories, so any host of plain files can serve it.
 */
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { run } from './run.mjs';

const sha256Of = (content) => createHash('sha256').update(content).digest('hex');

/** `key`: the fingerprint or user ID of a secret key in gpg's keyring. */
export function gpg(key, args, options) {
  return run('gpg', ['--batch', '--yes', '--local-user', key, '--digest-algo', 'SHA512', ...args], options);
}

const keyLifeMsMin = 365 * 24 * 3_600_000;

/** Writes an armoured public key as apt reads it. Throws if it expires too soon for servers to get a renewed one by upgrading. */
export function writeKeyring(file, input) {
  const listing = run('gpg', ['--batch', '--with-colons', '--show-keys'], { input });
  const expiresAtMs = Number(/^pub:(?:[^:]*:){5}(\d+):/m.exec(listing)?.[1] ?? Infinity) * 1000;
  if (expiresAtMs < Date.now() + keyLifeMsMin)
    throw new Error(
      `the key expires on ${new Date(expiresAtMs).toISOString().slice(0, 10)}, in less than a year. Extend it with: gpg --quick-set-expire FINGERPRINT 5y`,
    );
  mkdirSync(dirname(file), { recursive: true });
  run('gpg', ['--batch', '--yes', '--output', file, '--dearmor'], { input });
}

function packageEntry(directory, name) {
  const content = readFileSync(join(directory, name));
  const control = run('dpkg-deb', ['--field', join(directory, name)]);
  return `${control}Filename: ${name}\nSize: ${content.length}\nSHA256: ${sha256Of(content)}\n`;
}

/** Writes the indexes, their signature and the public key `enxame.gpg`. */
export function writeAptRepository(directory, key) {
  const names = readdirSync(directory).filter((name) => name.endsWith('.deb'));
  if (names.length === 0) throw new Error(`${directory} contains no .deb file`);
  const packages = names
    .sort()
    .map((name) => packageEntry(directory, name))
    .join('\n');
  const indexes = Object.entries({ Packages: Buffer.from(packages), 'Packages.gz': gzipSync(packages) });
  for (const [name, content] of indexes) writeFileSync(join(directory, name), content);
  const release = [
    'Origin: Enxame',
    'Label: Enxame',
    // apt ignores a repository that is older than the one it has seen.
    `Date: ${new Date().toUTCString()}`,
    'SHA256:',
    ...indexes.map(([name, content]) => ` ${sha256Of(content)} ${content.length} ${name}`),
  ];
  gpg(key, ['--clearsign', '--output', join(directory, 'InRelease')], { input: `${release.join('\n')}\n` });
  writeKeyring(join(directory, 'enxame.gpg'), gpg(key, ['--armor', '--export', key]));
  // Verify the signature the way apt will.
  run('gpgv', ['--keyring', './enxame.gpg', 'InRelease'], { cwd: directory });
}

/** Writes SHA256SUMS for all files of the directory, and its signature. */
export function writeChecksums(directory, key) {
  const names = readdirSync(directory).filter((name) => !name.startsWith('SHA256SUMS'));
  const lines = names.sort().map((name) => `${sha256Of(readFileSync(join(directory, name)))}  ${name}\n`);
  writeFileSync(join(directory, 'SHA256SUMS'), lines.join(''));
  gpg(key, ['--armor', '--detach-sign', join(directory, 'SHA256SUMS')]);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const [directory, key] = process.argv.slice(2);
  if (directory === undefined || key === undefined) {
    console.error('usage: apt-repository.mjs DIRECTORY KEY');
    process.exit(2);
  }
  writeAptRepository(directory, key);
  writeChecksums(directory, key);
}

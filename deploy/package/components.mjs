/**
 * Finds the third-party software that a package contains.
 * @typedef {{ name: string, version: string, purl: string, license?: string, notice: string, modules?: Module[] }} Component
 * @typedef {{ name: string, version: string, purl: string }} Module
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { run } from './run.mjs';

const read = (...path) => readFileSync(join(...path), 'utf8');

/** The directories of the npm packages that these inputs of a bundle belong to. */
export function packagesOf(inputs) {
  const directories = inputs.flatMap((input) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input) ?? []);
  return [...new Set(directories)].sort();
}

/**
 * Returns the notice of a known package that has no licence file. Throws for any other, so that a new dependency cannot
 * ship without a notice.
 */
function noticeWithoutFile(directory, name) {
  if (name === '@bufbuild/protobuf') {
    const headers = ['index.js', 'wire/varint.js'].map((file) =>
      /^(?:\/\/.*\n)+/.exec(read(directory, 'dist/esm', file)),
    );
    return headers.join('\n').replace(/^\/\/ ?/gm, '');
  }
  // Its README only links to the MIT licence, whose terms are those of pino's file.
  if (name === 'abstract-logging')
    return read(directory, '../pino/LICENSE').replace(
      /^[^]*?(?=Permission is)/,
      'Copyright James Sumners\n\n',
    );
  throw new Error(`cannot ship ${name}: it has no licence file`);
}

/** @returns {Component} */
export function npmComponent(directory) {
  const { name, version, license } = JSON.parse(read(directory, 'package.json'));
  if (typeof license !== 'string') throw new Error(`cannot ship ${name}: its package.json names no licence`);
  const texts = readdirSync(directory)
    .filter((file) => /^(licen[cs]e|copying|notice|copyrightnotice)\b/i.test(file))
    .sort()
    .map((file) => read(directory, file));
  const notice = texts.join('\n') || noticeWithoutFile(directory, name);
  return { name, version, license, purl: `pkg:npm/${name.replace('@', '%40')}@${version}`, notice };
}

/** The npm packages in the programs that were bundled last: in all of them, or in the `enxame` command alone. */
export function bundledPackages(root, { clientOnly = false } = {}) {
  const { all, client } = JSON.parse(read(root, 'dist/programs/packages.json'));
  const directories = clientOnly
    ? client
    : [...all, ...JSON.parse(read(root, 'dist/programs/dashboard/packages.json'))];
  return [...new Set(directories)].sort().map((directory) => npmComponent(join(root, directory)));
}

/** @returns {Component} */
function debianComponent(name, version, license, noticeFile) {
  // Minimal systems leave out /usr/share/doc.
  if (!existsSync(noticeFile))
    throw new Error(`cannot ship ${name} without its licence: ${noticeFile} is missing`);
  const purl = `pkg:deb/debian/${name}@${encodeURIComponent(version)}`;
  return { name, version, license, purl, notice: read(noticeFile) };
}

/** The libraries that are linked into the C programs, or shipped next to them. */
export function nativeLibraries() {
  const licenses = { libisal2: 'BSD-3-Clause', libzstd1: 'BSD-3-Clause', libc6: 'LGPL-2.1-or-later' };
  return Object.entries(licenses).map(([name, license]) => {
    const [version] = run('dpkg-query', ['-W', '-f=${Version}\n', name]).split('\n');
    return debianComponent(name, version, license, `/usr/share/doc/${name}/copyright`);
  });
}

function versionIn(text, pattern) {
  const [, version] = pattern.exec(text) ?? [];
  if (version === undefined) throw new Error(`cannot find a version that matches ${pattern}`);
  return version;
}

/** The versions are read from the files, because a program of another architecture cannot be run. */
export function haproxyComponents(directory) {
  const program = readFileSync(join(directory, 'haproxy'), 'latin1');
  const sources = run('tar', ['-tf', join(directory, 'source.tar')]);
  const notice = (name) => join(directory, `copyright.${name}`);
  return [
    debianComponent('haproxy', versionIn(sources, /_(.+)\.dsc/), 'GPL-2.0-or-later', notice('haproxy')),
    debianComponent('lua5.4', versionIn(program, /Lua (5\.\d+\.\d+)/), 'MIT', notice('lua')),
    debianComponent('pcre2', versionIn(program, /(10\.\d+) 20\d\d-/), 'BSD-3-Clause', notice('pcre2')),
  ];
}

/**
 * What is linked into a Go program, from its build information. Debian builds without modules, so its programs name only the
 * standard library.
 * @returns {Module[]}
 */
export function goModulesIn(program) {
  const text = readFileSync(program, 'latin1');
  const modules = new Map([['stdlib', versionIn(text, /\xff Go buildinf:[^]{19}go(\d[\d.]+)/)]]);
  for (const [, name = '', version = ''] of text.matchAll(/^dep\t(\S+)\t(v\S+)/gm))
    modules.set(name, version);
  return Array.from(modules, ([name, version]) => ({
    name,
    version,
    purl: `pkg:golang/${name}@${encodeURIComponent(version)}`,
  }));
}

export function dockerCliComponent(directory) {
  const docs = join(directory, 'usr/share/doc/docker-cli');
  const changelog = gunzipSync(readFileSync(join(docs, 'changelog.Debian.gz'))).toString();
  return {
    ...debianComponent(
      'docker-cli',
      versionIn(changelog, /\((.+?)\)/),
      'Apache-2.0',
      join(docs, 'copyright'),
    ),
    modules: goModulesIn(join(directory, 'usr/bin/docker')),
  };
}

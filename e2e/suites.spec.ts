import { expect } from 'chai';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { previousRelease } from './harness/earlier-version.js';
import { filesCovering } from './runner/changes.js';
import { root } from './runner/commands.js';
import { parts } from './runner/parts.js';
import {
  aloneFiles,
  coveredPaths,
  expectedSkips,
  filesToRepeat,
  findEndToEndFiles,
  longFiles,
  mainFiles,
  releaseFiles,
  repeatableFiles,
  suites,
} from './suites.js';

describe('the test runner', () => {
  const repeated = (names: string[]): string[] =>
    filesToRepeat(names.map((name) => ({ name }))).map(({ name }) => name);

  it('never repeats a test of lost requests, lost data or access control', () => {
    expect(repeated(['traffic', 'upgrade', 'build'])).to.deep.equal(['build']);
    expect(repeated(['formats', 'up', 'machines'])).to.deep.equal([]);
    expect(repeated(['image-names', 'registry', 'dashboard'])).to.deep.equal([]);
  });

  it('repeats no file that is not listed', () => {
    expect(repeated(['rollouts', 'tokens', 'a-new-file'])).to.deep.equal([]);
  });

  it('runs every part before a release', () => {
    expect(suites['release']?.stages.flat(2)).to.have.members(Object.keys(parts));
  });

  it('expects skips only of tests that exist', () => {
    const specs = ['apps', 'libs'].flatMap((top) =>
      readdirSync(join(root, top), { recursive: true, encoding: 'utf8' }).map((file) =>
        join(root, top, file),
      ),
    );
    const missing = expectedSkips.filter(
      ([end, title]) =>
        !specs.some(
          (file) => file.endsWith(end.replace(/js$/, 'ts')) && readFileSync(file, 'utf8').includes(title),
        ),
    );
    expect(missing).to.deep.equal([]);
  });

  it('repeats nothing when many files fail', () => {
    expect(repeated(['build', 'engine', 'images', 'status'])).to.deep.equal([]);
  });

  it('adds the files that cover changed code, or have changed themselves, the most changed first', () => {
    const covered = { little: ['libs/a/'], much: ['libs/b/'], itself: ['libs/c/'], specs: ['libs/d/'] };
    const numstat = [
      '1\t1\tlibs/a/one.ts',
      '-\t-\tlibs/b/picture.png',
      '0\t9\tlibs/b/two.ts',
      '1\t0\te2e/data/itself.e2e.ts',
      '50\t0\tlibs/d/three.spec.ts',
    ];
    expect(filesCovering(numstat.join('\n'), covered)).to.deep.equal(['much', 'little', 'itself']);
    expect(filesCovering('', covered)).to.deep.equal([]);
  });

  it('maps only existing paths to test files, and only to release-only ones', () => {
    const exists = (prefix: string): boolean =>
      readdirSync(join(root, dirname(prefix))).some((name) => name.startsWith(basename(prefix)));
    expect(
      Object.values(coveredPaths)
        .flat()
        .filter((prefix) => !exists(prefix)),
    ).to.deep.equal([]);
    expect(releaseFiles).to.include.members(Object.keys(coveredPaths));
  });

  it('upgrades from the previous release', () => {
    const sections = readFileSync(join(root, 'CHANGELOG.md'), 'utf8').match(/(?<=^## ).+/gm) ?? [];
    expect(sections.slice(0, 2), 'update previousRelease').to.include(previousRelease.version);
  });

  it('names only files that exist', () => {
    const files = findEndToEndFiles();
    const isMissing = (name: string): boolean => !files.has(name);
    expect(
      [mainFiles, aloneFiles, longFiles, releaseFiles, repeatableFiles].flat().filter(isMissing),
    ).to.deep.equal([]);
  });
});

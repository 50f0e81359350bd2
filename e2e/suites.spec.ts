import { expect } from 'chai';
import { parts } from './runner/parts.js';
import {
  aloneFiles,
  filesToRepeat,
  findEndToEndFiles,
  longFiles,
  mainFiles,
  releaseFiles,
  repeatableFiles,
  repeatableUnlessAsserted,
  suites,
} from './suites.js';

describe('the test runner', () => {
  const repeated = (names: string[], hasFailedAssertion: boolean): string[] =>
    filesToRepeat(names.map((name) => ({ name, hasFailedAssertion }))).map(({ name }) => name);

  it('never repeats a test that may have found a lost request or lost data', () => {
    expect(repeated(['traffic', 'upgrade', 'build'], true)).to.deep.equal(['build']);
    expect(repeated(['traffic', 'upgrade', 'build'], false)).to.deep.equal(['upgrade', 'build']);
  });

  it('repeats no file that is not listed', () => {
    expect(repeated(['rollouts', 'tokens', 'a-new-file'], false)).to.deep.equal([]);
  });

  it('runs every part before a release', () => {
    expect(suites['release']?.stages.flat(2)).to.have.members(Object.keys(parts));
  });

  it('repeats nothing when many files fail', () => {
    expect(repeated(['build', 'engine', 'images', 'status'], false)).to.deep.equal([]);
  });

  it('names only files that exist', () => {
    const files = findEndToEndFiles();
    const isMissing = (name: string): boolean => !files.has(name);
    expect(
      [mainFiles, aloneFiles, longFiles, releaseFiles, repeatableFiles, repeatableUnlessAsserted]
        .flat()
        .filter(isMissing),
    ).to.deep.equal([]);
  });
});

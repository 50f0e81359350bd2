import { expect } from 'chai';
import { aloneFiles, filesToRepeat, findEndToEndFiles, longFiles, mainFiles } from './suites.js';

describe('the test runner', () => {
  const repeated = (names: string[], hasFailedAssertion: boolean): string[] =>
    filesToRepeat(names.map((name) => ({ name, hasFailedAssertion }))).map(({ name }) => name);

  it('never repeats a test that may have found a lost request or lost data', () => {
    expect(repeated(['traffic', 'upgrade', 'build'], true)).to.deep.equal(['build']);
    expect(repeated(['traffic', 'upgrade', 'build'], false)).to.deep.equal(['upgrade', 'build']);
  });

  it('repeats nothing when many files fail', () => {
    expect(repeated(['build', 'engine', 'images', 'keys'], false)).to.deep.equal([]);
  });

  it('names only files that exist', () => {
    const files = findEndToEndFiles();
    const isMissing = (name: string): boolean => !files.has(name);
    expect([...mainFiles, ...aloneFiles, ...longFiles].filter(isMissing)).to.deep.equal([]);
  });
});

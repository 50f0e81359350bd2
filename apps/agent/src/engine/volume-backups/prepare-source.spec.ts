import { expect } from 'chai';
import { clearLocks } from './prepare-source.js';

describe('the locks before a backup', () => {
  const cases: [string, string[], boolean, [boolean, string[]]][] = [
    ['go without a trace if they are stale', ['stale'], false, [false, []]],
    ['forbid a prune if one may have been in use', ['stale', 'live'], false, [true, []]],
    ['stay if another cluster is known to write', ['stale', 'live'], true, [false, ['live']]],
    ['stay if one may belong to a running prune', ['stale', 'prune'], false, [false, ['prune']]],
  ];
  for (const [title, before, isShared, expected] of cases)
    it(title, async () => {
      let locks = before;
      const repository = {
        removeStaleLocks: async () => void (locks = locks.filter((lock) => lock !== 'stale')),
        locks: async () => locks.map((lock) => ({ isExclusive: lock === 'prune' })),
        unlock: async () => void (locks = []),
      };
      expect([await clearLocks(repository, isShared, true), locks]).to.deep.equal(expected);
    });
});

import { expect } from 'chai';
import { workersToEnd } from './old-workers.js';

describe('old workers', () => {
  const workers = [true, false, true, false].map((hasRequests, pid) => ({ pid, bytes: 10, hasRequests }));
  const cases: [what: string, countMax: number, bytesMax: number, ended: number[]][] = [
    ['stay within the limits', 4, 40, []],
    ['end idle ones first', 3, 40, [1]],
    ['then end the oldest', 4, 25, [1, 0]],
    ['always leave the newest', 0, 0, [1, 0, 2]],
  ];
  for (const [what, countMax, bytesMax, ended] of cases)
    it(what, () =>
      expect(workersToEnd(workers, { countMax, bytesMax }).map(({ pid }) => pid)).to.deep.equal(ended),
    );
});

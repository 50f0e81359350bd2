import { expect } from 'chai';
import { setImmediate as turn } from 'node:timers/promises';
import { runInPool } from './pool.js';

describe('the pool of end-to-end files', () => {
  const never = new Promise(() => undefined);
  for (const [what, share, earlierLanes, most] of [
    ['busy processors', 1, undefined, 2],
    ['busy processors and another lane', 1, never, 1],
    ['idle processors', 0.3, undefined, 5],
  ] as const)
    it(`runs every file, and ${most} at once, with ${what}`, async () => {
      const names = [...'abcdefgh'];
      const [ended, counts]: [string[], number[]] = [[], []];
      const run = async (name: string): Promise<void> => {
        counts.push(counts.length + 1 - ended.length);
        for (let turns = 0; turns < 20; turns++) await turn();
        ended.push(name);
      };
      await runInPool(names, run, earlierLanes, () => turn(share));
      expect([ended, Math.max(...counts)]).to.deep.equal([names, most]);
    });
});

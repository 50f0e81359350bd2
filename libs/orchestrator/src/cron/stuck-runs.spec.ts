import { expect } from 'chai';
import { whyStuck } from './stuck-runs.js';
import type { CronRun } from './tables.js';

const hourMs = 3_600_000;

describe('a stuck job', () => {
  // Runs that have ended took an hour.
  const cases: [states: string, hours: number, expected: RegExp | undefined, timeoutMs?: number][] = [
    [`running${' skipped'.repeat(9)}`, 0.1, undefined],
    [`running${' skipped'.repeat(10)}`, 0.1, /^Run 1 .*, and the next 10 runs were skipped$/],
    [`running${' running'.repeat(10)}`, 0.1, /^Run 1 has been running for [^,]*$/],
    [`succeeded${' skipped'.repeat(10)}`, 1, undefined],
    ['running', 20, undefined],
    ['running skipped', 25, /the next run was skipped$/],
    ['succeeded running skipped', 2, undefined],
    ['succeeded running', 4, /^Run 2 has been running/],
    ['succeeded running', 4, undefined, 5 * hourMs],
    ['succeeded replaced replaced running', 0, undefined],
    ['replaced replaced replaced running', 0, /^The last 3 runs were replaced/],
  ];
  for (const [states, hours, expected, timeoutMs] of cases) {
    it(`is ${expected ? '' : 'not '}reported after ${hours} h of: ${states}`, () => {
      const runs = states
        .split(' ')
        .map((state, at) => ({ state, number: at + 1, createdAtMs: 0, updatedAtMs: hourMs }) as CronRun);
      expect(whyStuck(runs, { timeoutMs }, hours * hourMs) ?? '').to.match(expected ?? /^$/);
    });
  }
});

import { expect } from 'chai';
import { troubleSince } from './changes-since.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

describe('a stack whose scheduled job fails every run', () => {
  for (const [line, isReported] of [
    ['deploy web:1 report:crash,cron,job', true],
    ['deploy web:2 report:crash,cron,job', true],
    ['deploy web:1 report:done2,cron,job', false],
    ['undo', false],
  ] as const)
    it(`is ${isReported ? 'still' : 'no longer'} reported after "${line}"`, () => {
      const stage = new Stage();
      for (const tag of ['done1', 'crash'])
        for (const each of [`deploy web:1 report:${tag},cron,job`, 'quietly 150']) stage.run(each);
      for (const each of [line, 'quietly 10']) stage.run(each);
      const { view, leaderMs: nowMs } = stage.world;
      const latest = historyOf(view, 'shop').at(-1)!;
      const trouble = troubleSince({ view, nowMs }, latest) ?? '';
      expect([latest.number, latest.state, trouble.includes('fails its scheduled runs')]).to.deep.equal([
        3,
        'succeeded',
        isReported,
      ]);
    });
});

import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe('an undo that fails on the data that an unsuccessful release has migrated', () => {
  for (const [first, second] of [
    ['side:1,cron', 'side:2,cron'],
    ['side:1', 'side:2,replicas=0'],
  ])
    it(`also returns ${second} to that release`, () => {
      const stage = new Stage();
      let isMigrated = false;
      stage.visitors = new Visitors(3, (tag) => (isMigrated && tag === '1' ? 'error' : 'ok'));
      const run = (line: string): void => [line, 'quietly 120'].forEach((each) => void stage.run(each));
      run(`deploy migrate:done,job web:1,site worker:1 ${first}`);
      run(`deploy migrate:done2,job web:2,site worker:crash ${second}`);
      isMigrated = true;
      run('undo');
      const states = historyOf(stage.world.view, 'shop').map(({ state }) => state);
      expect(states).to.deep.equal(['succeeded', 'failed', 'failed', 'succeeded']);
      expect(['web', 'side'].map((name) => stage.run(`spec ${name}`))).to.deep.equal([
        'spec: demo:2',
        'spec: demo:2',
      ]);
    });
});

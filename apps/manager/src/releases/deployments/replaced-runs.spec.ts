import { runsOf } from '#libs/orchestrator';
import { expect } from 'chai';
import { Stage } from './testing/stage.js';

describe('a cron run that an undo with data ends', () => {
  it('is replaced, and does not count as a failure', () => {
    const stage = new Stage();
    const deploy = (tag: string): string => `deploy db:1,volume report:${tag},cron,volume`;
    const before = [deploy('done'), 'run 10', `${deploy('2')} snapshot=yes`, 'data done', 'run 70'];
    for (const line of [...before, 'undo data=yes', 'data stop', 'run 3', 'data done', 'run 10'])
      stage.run(line);
    const { view } = stage.world;
    const states = runsOf(view, view.serviceByName('shop_report')!.id).map(({ state }) => state);
    expect(states).to.include('replaced').and.not.include('failed');
  });
});

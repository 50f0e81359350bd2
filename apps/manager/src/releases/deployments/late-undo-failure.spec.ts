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

  it('returns to the proven version if it was automatic, and the latest one fails too', () => {
    const [stage, failing] = [new Stage(), new Set<string>()];
    stage.visitors = new Visitors(3, (tag) => (failing.has(tag) ? 'error' : 'ok'));
    const deploy = (job: string, web: number, worker: string): string =>
      `deploy migrate:${job},job web:${web},site,replicas=2,in-turn worker:${worker}`;
    for (const line of [deploy('done', 1, '1'), 'quietly 60', deploy('done2', 2, 'crash'), 'quietly 60'])
      stage.run(line);
    failing.add('1');
    for (const line of [`${deploy('done2', 3, '3')} on-failure=rollback`, 'quietly 9']) stage.run(line);
    failing.add('3');
    stage.run('quietly 120');
    expect(stage.run('spec web')).to.equal('spec: demo:2');
  });

  it('does not return only a cron job to that release', () => {
    const stage = new Stage();
    let isMigrated = false;
    stage.visitors = new Visitors(3, () => (isMigrated ? 'error' : 'ok'));
    const run = (line: string): void => [line, 'quietly 120'].forEach((each) => void stage.run(each));
    run('deploy migrate:done,job web:1,site side:1,cron');
    run('deploy migrate:done2,job web:crash,site side:2,cron');
    stage.run('undo');
    isMigrated = true;
    run('quietly 1');
    expect(historyOf(stage.world.view, 'shop')).to.have.length(3);
    expect(stage.run('spec side')).to.equal('spec: demo:1');
  });
});

import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { isStillFailing } from './failing-sites.js';
import { RecentRequests } from './recent-requests.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('4xx statuses that are no fault of a release', () => {
  let stage: Stage;
  let answer: (tag: string) => Answer;
  const latest = () => historyOf(stage.world.view, 'shop').at(-1)!;
  const isFailing = (): boolean =>
    isStillFailing(stage.world.view, stage.world.view.serviceByName('shop_web')!);
  function stateAfter(...lines: string[]): string {
    for (const line of lines) stage.run(line);
    while (latest().state === 'running') stage.run('quietly 1');
    return latest().state;
  }
  function onlyPoll(): void {
    let count = 0;
    answer = () => (++count % 4 === 0 ? 'not-found' : 'avoided');
  }

  beforeEach(() => {
    stage = new Stage();
    answer = () => 'ok';
    stage.visitors = new Visitors(1, (tag) => answer(tag));
    stateAfter('deploy migrate:done,job web:1,site,volume', 'quietly 60');
  });

  for (const line of ['deploy migrate:done2,job web:2,site,volume', 'undo'])
    it(`do not fail "${line}" if the visitors had left before it`, () => {
      stateAfter('deploy migrate:done,job web:3,site,volume', 'quietly 60');
      onlyPoll();
      expect(stateAfter('quietly 12', line)).to.equal('succeeded');
    });

  it('do not count against an update by hand if one is followed by a pause', () => {
    stateAfter('update web:2', 'quietly 15');
    for (const [next, seconds] of [
      ['not-found', 0.5],
      ['avoided', 600],
      ['not-found', 6],
    ] as const) {
      answer = () => next;
      stage.run(`quietly ${seconds}`);
    }
    expect(isFailing()).to.equal(false);
  });

  it('are accepted for good by one deployment with the failure action continue', () => {
    answer = (tag) => (tag === '1' ? 'ok' : 'not-found');
    stateAfter('update web:2', 'quietly 60');
    expect(isFailing()).to.equal(true);
    expect(stateAfter('deploy web:2,site,volume,continue', 'quietly 60')).to.equal('succeeded');
    expect(isFailing()).to.equal(false);
    stage.run('new-leader');
    stage.visitors!.requests = new RecentRequests(stage.world.leaderMs);
    expect(stateAfter('deploy web:3,site,volume', 'quietly 60')).to.equal('succeeded');
  });

  it('are not assumed of a version that has served nobody, when its visitors pause and a job runs', () => {
    answer = () => 'not-found';
    expect(stateAfter('deploy migrate:done,job web:2,site,volume')).to.equal('failed');
    answer = () => 'avoided';
    expect(stateAfter('quietly 2', 'deploy migrate:done2,job web:2,site,volume')).to.equal('failed');
  });
});

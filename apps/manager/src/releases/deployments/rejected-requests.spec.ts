import { emptyTraffic, type NodeId } from '#libs/model';
import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { isStillFailing } from './failing-sites.js';
import { RecentRequests } from './recent-requests.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('a release of a site without a page at /', () => {
  let stage: Stage;
  let answer: (tag: string) => Answer;
  const latest = () => historyOf(stage.world.view, 'shop').at(-1)!;
  function stateAfter(line: string): string {
    stage.run(line);
    stage.run('quietly 60');
    return latest().state;
  }

  beforeEach(() => {
    stage = new Stage();
    answer = (tag) => (tag === '2' ? 'not-found' : 'ok');
    stage.visitors = new Visitors(1, (tag) => answer(tag));
  });

  it('is rolled back beside its old tasks if its visitors only get a 4xx status, also when it is repeated', () => {
    stateAfter('deploy web:1,site,replicas=3,in-turn');
    for (const _try of [1, 2]) {
      expect(stateAfter('deploy web:2,site,replicas=3,in-turn')).to.equal('failed');
      expect(latest().steps[0]!.text).to.include('requests to its new tasks get a 4xx status');
      expect(stage.run('spec web')).to.equal('spec: demo:1');
    }
    expect(stateAfter('deploy web:3,site,replicas=3,in-turn')).to.equal('succeeded');
  });

  it('fails if only a back end has changed, although no address names it', () => {
    stage.visitors = new Visitors(2, (_web, api) => answer(api));
    const states = [1, 2, 2, 3].map((tag) => stateAfter(`deploy api:${tag} web:1,site`));
    expect(states).to.deep.equal(['succeeded', 'failed', 'failed', 'succeeded']);
  });

  it('fails as a sole writer, also when it is repeated, and an undo succeeds', () => {
    stateAfter('deploy web:1,site,volume');
    for (const _try of [1, 2]) {
      expect(stateAfter('deploy web:2,site,volume')).to.equal('failed');
      expect(latest().reason).to.match(/requests to service shop_web got a 4xx status, and worked before/);
    }
    expect([stateAfter('undo'), stage.run('spec web')]).to.deep.equal(['succeeded', 'spec: demo:1']);
  });

  for (const shape of ['replicas=2,in-turn', 'replicas=2'])
    it(`fails after a failed release with the same fault, on a quiet site with ${shape}`, () => {
      let count = 0;
      stage.visitors = new Visitors(1, (tag) => (++count % 6 === 0 ? answer(tag) : 'avoided'));
      const states = ['1', '2', '2,arg=next', '3'].map((tag) =>
        stateAfter(`deploy web:${tag},site,${shape}`),
      );
      expect(states.join()).to.equal('succeeded,failed,failed,succeeded');
    });

  for (const phase of [0, 1, 2, 3, 4, 5])
    it(`keeps an old task until a visitor of a quiet site has tried a new one, in phase ${phase}`, () => {
      let count = phase;
      stage.visitors = new Visitors(1, (tag) =>
        ++count % 11 > 0 ? 'avoided' : tag === '2' ? 'error' : 'ok',
      );
      stateAfter('deploy web:1,site,replicas=2,in-turn');
      stateAfter('deploy web:2,site,replicas=2,in-turn');
      expect([stateAfter('quietly 60'), stage.run('spec web')]).to.deep.equal(['failed', 'spec: demo:1']);
    });

  it('fails an undo whose visitors all get one, and stays at that version', () => {
    answer = () => 'ok';
    for (const tag of [1, 2]) stateAfter(`deploy web:${tag},site,replicas=2`);
    answer = (tag) => (tag === '1' ? 'not-found' : 'ok');
    for (const _try of [1, 2])
      expect([stateAfter('undo'), stage.run('spec web')]).to.deep.equal(['failed', 'spec: demo:1']);
    expect(stateAfter('undo 2')).to.equal('succeeded');
  });

  for (const repair of ['undo', 'deploy api:3 web:1,site,after=api,arg=http://api'])
    it(`does not hold a back end's answers against "${repair}" if no visitor has come since`, () => {
      stage.visitors = new Visitors(2, (_web, api) => answer(api));
      for (const tag of [1, 2]) stateAfter(`deploy api:${tag} web:1,site,after=api,arg=http://api`);
      answer = () => 'avoided';
      stateAfter('quietly 1');
      expect(stateAfter(repair)).to.equal('succeeded');
    });

  it('fails if a migration alone is the cause', () => {
    stateAfter('deploy migrate:done,job web:1,site');
    answer = () => 'not-found';
    expect(stateAfter('deploy migrate:done2,job web:1,site')).to.equal('failed');
  });

  it('fails if the answers come from a new back end', () => {
    stage.visitors = new Visitors(2, (_web, api) => answer(api));
    const stack = (tag: number): string => `deploy api:${tag} web:1,site,arg=http://api`;
    expect([1, 2, 2, 3].map((tag) => stateAfter(stack(tag))).join()).to.equal(
      'succeeded,failed,failed,succeeded',
    );
  });

  for (const [gap, earlier] of [
    [8, 18],
    [20, 90],
  ] as const)
    it(`fails for its back end's errors with a visitor every ${gap} s, after ${earlier} s of them`, () => {
      let ticks = 0;
      // The next visitor comes as soon as the bad version serves.
      let hasMet = false;
      stage.visitors = new Visitors(1, (_web, api) => {
        if (api === '2' && !hasMet) [hasMet, ticks] = [true, -1];
        return ++ticks % (2 * gap) !== 0 ? 'avoided' : api === '2' ? 'error' : 'ok';
      });
      for (const line of ['deploy api:1,volume web:1,site,arg=http://api', `quietly ${earlier}`])
        stage.run(line);
      for (const line of ['deploy api:2,volume web:1,site,arg=http://api', 'quietly 150']) stage.run(line);
      expect(latest().reason).to.include('5 of the last 5 requests');
    });

  it('fails for its errors under a new leader that has yet to see a visitor', () => {
    let ticks = 0;
    stage.visitors = new Visitors(1, (tag) =>
      ++ticks % 56 !== 0 ? 'avoided' : tag === '2' ? 'error' : 'ok',
    );
    for (const line of ['deploy web:1,site', 'quietly 85', 'new-leader']) stage.run(line);
    stage.visitors.requests = new RecentRequests(stage.world.leaderMs);
    for (const line of ['quietly 2', 'deploy web:2,site', 'quietly 200']) stage.run(line);
    expect(latest().reason).to.include('5 of the last 5 requests');
  });

  it('is not up if its visitors have left after two errors, until one is served', () => {
    let [ticks, errorsLeft] = [0, 2];
    const visit = (tag: string): Answer => (tag === '1' ? 'ok' : errorsLeft-- > 0 ? 'error' : 'avoided');
    let answerOf = visit;
    stage.visitors = new Visitors(1, (tag) => (++ticks % 40 === 0 ? answerOf(tag) : 'avoided'));
    for (const line of ['deploy web:1,site', 'quietly 90', 'deploy web:2,site', 'quietly 120'])
      stage.run(line);
    expect(latest().reason).to.include('the last 2 requests to service shop_web got a 5xx status');
    expect(stateAfter('deploy web:2,site')).to.equal('failed');
    answerOf = () => 'ok';
    stage.run('quietly 30');
    expect(stateAfter('deploy web:2,site')).to.equal('succeeded');
  });

  it('awaits no visitor if it stops the site, although the gateway turns them away', () => {
    stateAfter('deploy web:1,site');
    stage.run('deploy web:1,site,replicas=0');
    const { id } = stage.world.view.serviceByName('shop_web')!;
    const web = { ...emptyTraffic(), requests: 1, errors: 1, unanswered: 1 };
    const services = { [id]: { open: 0, held: 0, revisions: {}, routes: { web } } };
    for (let ticks = 0; ticks < 60; ticks++) {
      const { view, leaderMs } = stage.world;
      stage.visitors!.requests.add(view, 'n2' as NodeId, { periodMs: 500, services }, leaderMs);
      stage.run('quietly 0.5');
    }
    expect(latest().state).to.equal('succeeded');
  });

  it('is not excused by the errors of a version that was undone', () => {
    let [ticks, isLate] = [0, false];
    stage.visitors = new Visitors(1, (_web, api) =>
      ++ticks % 16 !== 0 ? 'avoided' : api === '3' || (api === '2' && isLate) ? 'error' : 'ok',
    );
    const stack = (tag: number): string => `deploy api:${tag},volume web:1,site,arg=http://api`;
    for (const tag of [1, 2]) stateAfter(stack(tag));
    isLate = true;
    for (const line of ['quietly 60', 'undo', 'quietly 18', `${stack(3)} on-failure=rollback`, 'quietly 150'])
      stage.run(line);
    expect(stage.run('spec api')).to.equal('spec: demo:1');
  });

  it('warns if its last visitors got errors, but too few for a verdict', () => {
    let errorsLeft = 2;
    stage.visitors = new Visitors(1, (_web, api) =>
      api === '1' ? 'ok' : errorsLeft-- > 0 ? 'error' : 'avoided',
    );
    const stack = (tag: number): string => `deploy api:${tag},volume web:1,site,arg=http://api`;
    stateAfter(stack(1));
    expect(stateAfter(stack(2))).to.equal('succeeded');
    expect(stage.run('warnings')).to.include('web: its latest 2 requests got a 5xx status');
  });

  it('only warns with the failure action continue, and the next release succeeds too', () => {
    stateAfter('deploy web:1,site,replicas=2,in-turn');
    expect(stateAfter('deploy web:2,site,replicas=2,in-turn,continue')).to.equal('succeeded');
    expect(stage.run('warnings')).to.match(/its last \d+ requests got a 4xx status/);
    expect(stateAfter('deploy web:2,site,replicas=2,in-turn,arg=next')).to.equal('succeeded');
  });

  it('succeeds if a scanner begins with it, and gets the same from the old tasks', () => {
    stateAfter('deploy web:1,site,replicas=2,in-turn');
    answer = () => 'not-found';
    expect(stateAfter('deploy web:3,site,replicas=2,in-turn')).to.equal('succeeded');
  });

  for (const seconds of [2, 4])
    it(`succeeds if that scanner begins ${seconds} s later`, () => {
      stage.visitors = new Visitors(6, (tag) => answer(tag));
      stateAfter('deploy web:1,site,replicas=3,in-turn');
      for (const line of ['deploy web:3,site,replicas=3,in-turn', `quietly ${seconds}`]) stage.run(line);
      answer = () => 'not-found';
      expect(stateAfter('quietly 1')).to.equal('succeeded');
    });

  it('succeeds as a sole writer if its visitors pause, and a poller goes on getting a 4xx status', () => {
    let count = 0;
    stage.visitors = new Visitors(12, () => (++count % 2 === 0 ? 'not-found' : 'ok'));
    stateAfter('deploy web:1,site,volume');
    const { requests } = stage.visitors;
    stage.visitors = Object.assign(new Visitors(6, () => 'not-found'), { requests });
    expect(stateAfter('deploy web:3,site,volume')).to.equal('succeeded');
  });

  it('succeeds as a sole writer beside a scanner that outnumbers its visitors', () => {
    stateAfter('deploy web:1,site,volume');
    let count = 0;
    const { requests } = stage.visitors!;
    stage.visitors = Object.assign(
      new Visitors(8, (tag) => (tag === '1' || ++count % 8 === 0 ? 'ok' : 'not-found')),
      { requests },
    );
    expect(stateAfter('deploy web:3,site,volume')).to.equal('succeeded');
  });

  for (const shape of ['replicas=3,in-turn', 'volume'])
    for (const [tag, state] of [
      [2, 'failed'],
      [3, 'succeeded'],
    ])
      it(`has ${state} as version ${tag} with ${shape}, if half the requests always got one`, () => {
        let count = 0;
        stage.visitors = new Visitors(5, (each) => (each === '2' || ++count % 2 === 0 ? 'not-found' : 'ok'));
        stateAfter(`deploy web:1,site,${shape}`);
        expect(stateAfter(`deploy web:${tag},site,${shape}`)).to.equal(state);
      });

  for (const shape of ['replicas=2,in-turn', 'volume'])
    it(`is no target of an undo if it was made by hand, with ${shape}`, () => {
      stateAfter(`deploy web:1,site,${shape}`);
      stateAfter('update web:2');
      const { view } = stage.world;
      expect(isStillFailing(view, view.serviceByName('shop_web')!)).to.equal(true);
      expect(stateAfter(`deploy web:3,site,${shape}`)).to.equal('succeeded');
      expect([stateAfter('undo'), stage.run('spec web')]).to.deep.equal(['succeeded', 'spec: demo:1']);
    });

  it('is not failing after a change by hand if a scanner comes later', () => {
    stateAfter('deploy web:1,site,volume');
    stateAfter('update web:3');
    let count = 0;
    answer = () => (++count % 8 === 0 ? 'not-found' : 'avoided');
    stateAfter('quietly 120');
    const { view } = stage.world;
    expect(isStillFailing(view, view.serviceByName('shop_web')!)).to.equal(false);
  });

  for (const [seconds, shape] of [
    [3, 'replicas=2,in-turn'],
    [3, 'volume'],
    [6, 'replicas=2,in-turn'],
  ] as const)
    it(`fails with one visit every ${seconds} seconds, and ${shape}`, () => {
      let count = 0;
      stage.visitors = new Visitors(1, (tag) => (++count % (2 * seconds) === 0 ? answer(tag) : 'avoided'));
      stateAfter(`deploy web:1,site,${shape}`);
      stateAfter(`deploy web:2,site,${shape}`);
      expect(stateAfter('quietly 1')).to.equal('failed');
    });

  it('fails for a new back end also if the site has kept its tasks through a change of constraints', () => {
    stage.visitors = new Visitors(2, (_web, api) => answer(api));
    const stack = (tag: number, more = ''): string => `deploy api:${tag} web:1,site,arg=http://api${more}`;
    expect([stack(1), stack(1, ',on=n1'), stack(2, ',on=n1')].map(stateAfter).join()).to.equal(
      'succeeded,succeeded,failed',
    );
  });

  it('is reported if it begins while the version waits for its promotion', () => {
    let isLate = false;
    stage.visitors = new Visitors(2, (tag) => (isLate ? answer(tag) : 'ok'));
    stateAfter('deploy web:1,site,manual,canary');
    expect([stateAfter('deploy web:2,site,manual,canary'), latest().reason]).to.deep.equal([
      'waiting',
      undefined,
    ]);
    isLate = true;
    stateAfter('quietly 1');
    expect(latest().reason).to.include('the latest requests to service shop_web have failed');
  });

  it('succeeds if only a third of its requests get one', () => {
    let count = 0;
    stateAfter('deploy web:1,site,volume');
    answer = () => (++count % 3 === 0 ? 'not-found' : 'ok');
    expect(stateAfter('deploy web:3,site,volume')).to.equal('succeeded');
  });
});

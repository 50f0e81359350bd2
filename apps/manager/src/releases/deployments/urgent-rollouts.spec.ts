import { expect } from 'chai';
import { historyOf, isRolloutUrgent } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';
import { isReleaseFailing } from './urgent-rollouts.js';

describe('a release that an undo waits for', () => {
  let stage: Stage;
  const latest = () => historyOf(stage.world.view, 'shop').at(-1)!;
  function isFailingAfter(services: string, answer: Answer, earlier: Answer = 'ok'): boolean {
    stage = new Stage();
    const breaksAtMs = stage.world.nowMs + 20_000;
    stage.visitors = new Visitors(4, (_, api) =>
      api === '2' ? answer : stage.world.nowMs > breaksAtMs ? earlier : 'ok',
    );
    for (const line of [
      'deploy api:1 web:1,site,start-first,after=api',
      'run 25',
      `deploy ${services}`,
      'run 10',
    ])
      stage.run(line);
    const { view, leaderMs } = stage.world;
    expect(latest().state).to.equal('running');
    return isReleaseFailing({ view, nowMs: leaderMs, requests: stage.visitors.requests }, latest());
  }

  for (const web of [1, 2])
    for (const answer of ['error', 'none'] as const)
      it(`can be cancelled and undone at once if its site is down (web:${web}, ${answer})`, () => {
        expect(isFailingAfter(`api:2 web:${web},site,start-first,after=api`, answer)).to.equal(true);
        for (const line of ['cancel', 'undo', 'run 6']) stage.run(line);
        expect(stage.run('show')).to.include('api: demo:1 running').and.not.include('demo:2 running');
        stage.run('run 60');
        expect(latest()).to.include({ kind: 'undo', state: 'succeeded', restores: 1 });
      });

  it('is awaited after a migration, or if the site had failed before', () => {
    const services = 'api:2 web:2,site,start-first,after=api';
    expect(isFailingAfter(`${services} migrate:done,job`, 'error')).to.equal(false);
    expect(isFailingAfter(services, 'error', 'error')).to.equal(false);
  });

  it('is awaited while its site works, or a job is under way', () => {
    expect(isFailingAfter('api:2 web:2,site,start-first,after=api', 'ok')).to.equal(false);
    expect(isFailingAfter('api:2 web:1,site,start-first,after=api migrate:1,job', 'error')).to.equal(false);
  });
});

describe('an undo while the only site is down', () => {
  for (const isShared of [false, true])
    it(`${isShared ? 'keeps the pace of' : 'hurries'} a back end that ${isShared ? 'another' : 'no other'} stack can call`, () => {
      const stage = new Stage();
      for (const tag of [1, 2]) {
        stage.run(`deploy api:${tag},replicas=3,in-turn,network=back web:0,site network=back`);
        stage.run('run 40');
      }
      const { TaskTemplate } = stage.world.view.serviceByName('shop_api')!.spec;
      if (isShared) stage.world.createService({ Name: 'caller', TaskTemplate });
      stage.visitors = new Visitors(4, () => 'error');
      for (const line of ['run 5', 'undo', 'run 1']) stage.run(line);
      const { view } = stage.world;
      expect(isRolloutUrgent(view, view.serviceByName('shop_api')!)).to.equal(!isShared);
    });
});

describe('an undo that another undo waits for', () => {
  for (const isBad of [true, false])
    it(isBad ? 'can be cancelled if its version fails too' : 'is awaited if its version works', () => {
      const stage = new Stage();
      const latest = () => historyOf(stage.world.view, 'shop').at(-1)!;
      for (const tag of [1, 2, 3])
        for (const line of [`deploy web:${tag},site,start-first`, 'run 25']) stage.run(line);
      stage.visitors = new Visitors(4, (web) => (web === '3' || (isBad && web === '2') ? 'error' : 'ok'));
      for (const line of ['run 5', 'undo', 'run 5']) stage.run(line);
      const { view, leaderMs } = stage.world;
      expect(latest()).to.include({ state: 'running', restores: 2 });
      expect(
        isReleaseFailing({ view, nowMs: leaderMs, requests: stage.visitors.requests }, latest()),
      ).to.equal(isBad);
      if (!isBad) return;
      for (const line of ['cancel', 'undo 1', 'run 25']) stage.run(line);
      expect(latest()).to.include({ state: 'succeeded', restores: 1 });
    });
});

import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { Stage } from '../deployments/testing/stage.js';

describe('an update by hand whose first task crashes after its monitor time', () => {
  function outcomesAfter(settings: string, ...lines: string[]): string[] {
    const stage = new Stage();
    for (const line of [`deploy web:1,replicas=4,site,${settings}`, 'run 30', ...lines, 'run 120'])
      stage.run(line);
    const { rollouts } = stage.world.view.serviceByName('shop_web')!;
    return rollouts!.slice(1).map(({ kind, state }) => `${kind} ${state}`);
  }

  it('fails if the next task crashes too', () =>
    expect(outcomesAfter('one-by-one', 'update web:lives7s')).to.deep.equal(['update failed']));

  it('is rolled back if its failure action says so', () =>
    expect(outcomesAfter('one-by-one,rollback', 'update web:lives7s')).to.deep.equal([
      'update rolled-back',
      'rollback succeeded',
    ]));

  it('is rolled back at the first crash if the task is not restarted', () =>
    expect(outcomesAfter('one-by-one,rollback,no-restart', 'update web:lives7s')).to.deep.equal([
      'update rolled-back',
      'rollback succeeded',
    ]));

  it('succeeds if the next task keeps running', () => {
    const stage = new Stage(
      new World({ prepareMs: () => 500, startMs: () => 500, stopMs: () => 500, lifeMs: () => 7_000 }),
    );
    for (const line of ['deploy web:1,replicas=4,site,one-by-one', 'run 30', 'spoil 2 flaky', 'update web:2'])
      stage.run(line);
    for (const line of ['run 3', 'spoil 2 fine', 'run 12']) stage.run(line);
    const outcome = () => stage.world.view.serviceByName('shop_web')!.rollouts!.at(-1)!.state;
    expect(stage.run('tasks web')).to.include('failed');
    expect(outcome()).to.equal('running');
    stage.run('run 30');
    expect(outcome()).to.equal('succeeded');
  });
});

describe('a late crash while old tasks still run', () => {
  for (const command of ['update web:lives7s', 'deploy web:lives7s,replicas=6,site,one-by-one'])
    it(`keeps one of them in "${command}"`, () => {
      const stage = new Stage(
        new World({ prepareMs: () => 500, startMs: () => 500, stopMs: () => 500, lifeMs: () => 0 }),
      );
      for (const line of ['deploy web:1,replicas=6,site,one-by-one', 'run 30', command]) stage.run(line);
      for (let second = 0; second < 60; second++) {
        stage.run('run 1');
        expect(stage.run('show'), `after ${second} s`).to.include('demo:1 running');
      }
    });
});

describe('a second "docker service rollback", which returns to a version that crashes', () => {
  it('keeps working tasks until its first one has failed', () => {
    const stage = new Stage();
    for (const line of [
      'deploy web:1,replicas=3,site,in-turn',
      'update web:lives3s',
      'rollback web',
      'rollback web',
    ])
      for (const each of [line, 'run 30']) stage.run(each);
    expect(stage.run('spec web')).to.equal('spec: demo:lives3s');
    expect(stage.run('show').split('demo:1 running').length - 1).to.equal(2);
  });
});

import { isWanted } from '#libs/model';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

describe('a release whose caller turns to another back end', () => {
  let stage: Stage;
  const last = () => historyOf(stage.world.view, 'shop').at(-1)!;
  const run = (...lines: string[]): void => {
    for (const line of lines) stage.run(line);
  };

  /** Runs the deployment to its end. Returns the back ends that a running task of `web` called while they had no task. */
  function missedBackEnds(): string[] {
    const missed = new Set<string>();
    for (let ticks = 0; last().state === 'running' && ticks < 400; ticks++) {
      run('run 0.5');
      const { view } = stage.world;
      const running = (name: string) =>
        view
          .tasksOfService(view.serviceByName(`shop_${name}`)!.id)
          .filter((task) => isWanted(task) && task.status.state === 'running');
      for (const { revisionId } of running('web')) {
        const [url] = view.revisions.get(revisionId)!.taskTemplate.ContainerSpec!.Args!;
        if (running(new URL(url!).host).length === 0) missed.add(url!);
      }
    }
    return [...missed];
  }

  beforeEach(() => {
    stage = new Stage();
    run('deploy x:1 y:1,replicas=0 web:1,replicas=2,one-by-one,arg=http://x', 'run 30');
  });

  it('stops the old one last, and so does its undo', () => {
    run('deploy x:1,replicas=0 y:1 web:2,replicas=2,one-by-one,arg=http://y');
    expect([missedBackEnds(), last().state]).to.deep.equal([[], 'succeeded']);
    run('undo');
    expect([missedBackEnds(), last().state]).to.deep.equal([[], 'succeeded']);
  });

  it('prunes a caller, and its back end only when the caller has exited', () => {
    const timing = { prepareMs: () => 500, startMs: () => 500, stopMs: () => 8_000, lifeMs: () => 3_000 };
    stage = new Stage(new World(timing));
    run('deploy x:1 web:1,arg=http://x', 'run 30', 'deploy z:1 prune=service:x prune=service:web', 'run 10');
    const left = () => Array.from(stage.world.view.services.all(), ({ spec }) => spec.Name).sort();
    expect(left()).to.deep.equal(['shop_x', 'shop_z']);
    run('run 20');
    expect(left()).to.deep.equal(['shop_z']);
  });

  it('leaves the caller alone on every try if the new one crashes', () => {
    for (let tries = 0; tries < 3; tries++) {
      run('deploy x:1 y:lives3s web:2,replicas=2,one-by-one,arg=http://y');
      expect([missedBackEnds(), last().state, stage.run('spec web')]).to.deep.equal([
        [],
        'failed',
        'spec: demo:1',
      ]);
    }
  });

  it('takes the caller back, and names the cause, if the new one crashes late during its update', () => {
    run('deploy x:1 web:1,replicas=30,one-by-one,arg=http://x', 'run 30');
    run('deploy x:1 z:lives7s web:2,replicas=30,one-by-one,arg=http://z', 'run 120');
    expect(stage.run('spec web')).to.equal('spec: demo:1');
    expect(last().reason).to.contain('calls shop_z, which keeps crashing');
  });

  it('does not stop a new one that crashes late, once it is all that the caller has', () => {
    run('deploy x:1 z:lives8s web:2,replicas=2,one-by-one,arg=http://z', 'run 200');
    expect(stage.run('spec web')).to.equal('spec: demo:2');
    expect(last().reason).to.contain('it keeps restarting, because shop_web calls it now');
  });
});

import { isWriter } from '#libs/orchestrator';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { historyOf } from './deployment-table.js';
import { presentSteps } from './deployments.presenter.js';
import { Stage } from './testing/stage.js';

describe("a deployment's warning of a second writer", () => {
  const table: [what: string, services: string, warns: boolean][] = [
    ['is left out for a job beside its database', 'db:a,volume mig:done1,job,volume,after=db', false],
    ['is left out for two services of the deployment', 'db:a,volume web:1,volume', false],
    ['stays if the first writer is not in the deployment', 'postgres:a,volume', true],
  ];
  for (const [what, services, warns] of table)
    it(what, () => {
      const stage = new Stage();
      for (const line of ['deploy db:a,volume', 'quietly 10', `deploy ${services}`, 'quietly 10'])
        stage.run(line);
      const steps = presentSteps(rootAccess(), stage.world.view, historyOf(stage.world.view, 'shop').at(-1)!);
      expect(stage.run('warnings')).to.include('already writes');
      expect(JSON.stringify(steps).includes('already writes')).to.equal(warns);
    });
});

describe('a volume of service p', () => {
  let stage: Stage;
  const run = (...lines: string[]) =>
    lines.map((line) => `${stage.run(line)}${stage.run('quietly 70')}`).join();

  beforeEach(() => {
    stage = new Stage();
    stage.world.checkers.push((_, view) => {
      const writers = [...view.tasks.all()].filter(
        (task) => task.status.state === 'running' && isWriter(view, task),
      );
      expect(writers.length).to.be.below(2);
    });
  });

  it('is not handed to a service that p waits for, unless p is stopped', () => {
    const handover = 'deploy p:2,after=q q:2,volume';
    expect(run('deploy p:1,volume,exclusive q:1', handover)).to.include('while p still does');
    expect(run('deploy p:1,volume,exclusive,replicas=0 q:1', handover)).to.include('3 of shop succeeded');
  });

  it('is not handed to a service that p waits for while p only sleeps', () => {
    expect(
      run('deploy p:1,volume,exclusive,site,range=0..1,replicas=0 q:1', 'deploy p:2,after=q q:2,volume'),
    ).to.include('while p still does');
  });

  it('is not taken back by p alone', () => {
    run('deploy p:1,volume,exclusive q:1', 'deploy p:2 q:2,volume,after=p');
    expect(run('undo-service p')).to.include('service q now writes');
    expect(run('undo')).to.include('an undo to deployment 1, succeeded');
  });

  for (const mount of ['volume', 'bind'])
    it(`stays with its new writer if that crashes in an undo (${mount})`, () => {
      run(`deploy p:1,${mount} q:1`, `deploy p:2 q:2,${mount},after=p`);
      for (const line of ['undo', 'run 4']) stage.run(line);
      expect(run('crash q', 'show')).to.include('q: demo:2 running');
    });

  it('returns to the renamed service by a second undo if the undo of the rename fails', () => {
    run('deploy p:1,volume', 'deploy q:2,volume prune=service:p:first', 'spoil 1 crash', 'undo', 'undo 2');
    expect(stage.run('show')).to.include('q: demo:2 running');
  });

  it('is not handed over by a repeated deployment while p awaits its promotion', () => {
    run(
      'deploy p:1,volume,exclusive q:1',
      'deploy p:2,manual q:2,volume,after=p',
      'deploy q:2,volume p:2,manual',
    );
    expect(run('promote p', 'quietly 60', 'show')).to.include('q: demo:2 running');
  });

  it('is not handed over if p is rolled back onto it meanwhile', () => {
    run(
      'deploy p:1,volume,exclusive q:1 r:1',
      'deploy p:2 r:2,manual,after=p q:2,volume,after=p,after=r',
      'rollback p',
    );
    expect(run('promote r', 'quietly 60')).to.include('service p now writes');
  });

  it('is not taken back by a rollback from 0 replicas', () => {
    run('deploy p:1,volume,exclusive', 'deploy p:2,volume,exclusive,replicas=0 q:2,volume,after=p');
    expect(run('rollback p', 'show')).to.include('p: no task');
  });

  it('is not taken back by an undo from a writer outside the stack', () => {
    run('deploy p:1,volume,exclusive', 'deploy p:2', 'outsider 1,volume');
    expect(run('undo')).to.include('service outsider now writes');
  });

  it('does not come back with the blue-green label that its service had meanwhile', () => {
    run('deploy p:1,volume,exclusive', 'deploy p:2,manual', 'promote p', 'undo');
    expect(run('restart p', 'spec p')).to.include('demo:1');
    expect(stage.world.view.serviceByName('shop_p')!.spec.Labels).to.not.have.property('enxame.rollout');
  });

  it('gets no second writer from an update of its stopped successor', () => {
    run('deploy p:1,volume,exclusive', 'deploy p:2 q:crash,volume', 'undo-service p', 'update q:2');
    expect(stage.run('show')).to.include('q: no task');
  });

  it('is not taken from an old task of p that awaits a promotion, unless p is pruned', () => {
    run('deploy p:1,volume', 'deploy p:2,manual q:2,volume');
    expect(run('deploy q:2,volume')).to.include('an old task of service p still writes');
    expect(run('deploy q:2,volume prune=service:p')).to.include('3 of shop succeeded');
  });

  it('is given up by pruning p before its stopped successor starts again', () => {
    run('deploy p:1,volume', 'deploy p:2 q:crash,volume', 'undo-service p');
    expect(run('deploy q:2,volume prune=service:p', 'show')).to.include('q: demo:2 running');
  });

  it('keeps its renamed writer if the rename is cancelled', () => {
    run('deploy p:1,volume');
    for (const line of ['deploy q:2,volume prune=service:p:first', 'run 3']) stage.run(line);
    expect(run('cancel', 'show')).to.include('q: demo:2 running');
  });

  it('is not taken for upgraded if only the digest of an undo was dropped', () => {
    const unpinned = (key: string) => `deploy p:1,unpinned,volume,secret=key secret=key:${key}`;
    run('tag 1', unpinned('a'), unpinned('b'), 'undo');
    for (const line of [unpinned('c'), 'run 3']) stage.run(line);
    expect(run('crash p')).to.include('p: rolled back');
  });
});

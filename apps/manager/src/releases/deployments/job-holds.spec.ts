import { isWanted } from '#libs/model';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { isBeingReplaced } from '../../traffic/gateway/replacement.js';
import { Stage } from './testing/stage.js';

describe('a service whose hook writes to its exclusive volume', () => {
  const owner = 'volume,exclusive,after=migrate,needs=migrate:completed';
  let stage: Stage;

  /** Returns the sets of services that ran together, in their order. */
  function turnsIn(seconds: number): string[] {
    const turns = new Set<string>();
    for (let ms = 0; ms < seconds * 1_000; ms += 500) {
      stage.run('run 0.5');
      const { tasks, revisions } = stage.world.view;
      const running = [...tasks.all()].filter(({ status }) => status.state === 'running');
      turns.add(running.map(({ revisionId }) => revisions.get(revisionId)!.serviceName).join(' and '));
    }
    return [...turns].filter(Boolean);
  }

  beforeEach(() => {
    const timing = { prepareMs: () => 500, startMs: () => 500, stopMs: () => 8_000, lifeMs: () => 3_000 };
    stage = new Stage(new World(timing));
    stage.run(`deploy migrate:done1,job,volume web:1,${owner}`);
    stage.run('run 20');
  });

  for (const command of ['cancel jobs', 'update migrate:done-lives8s'])
    it(`waits for the hook's exit after "${command}"`, () => {
      stage.run(`deploy migrate:endless,job,volume web:2,${owner}`);
      stage.run('run 15');
      stage.run(command);
      expect(turnsIn(60)).to.deep.equal(['shop_migrate', 'shop_web']);
    });

  it('waits for every turn of a hook that was scaled by hand', () => {
    stage.run(`deploy migrate:done-lives8s,job,volume web:2,${owner}`);
    stage.run('run 13');
    stage.run('update migrate:done-lives9s');
    const { id, spec } = stage.world.view.serviceByName('shop_migrate')!;
    stage.world.updateService(id, {
      ...spec,
      Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 3 } },
    });
    expect(turnsIn(90)).to.deep.equal(['shop_migrate', 'shop_web']);
  });

  it('comes back if it becomes a job itself, and that fails', () => {
    stage.run('deploy app:1,volume,exclusive prune=service:web prune=service:migrate');
    stage.run('run 60');
    stage.run('deploy app:1,job,volume,exclusive,arg=once');
    stage.run('run 11');
    stage.run('crash app');
    expect(stage.run('run 60')).to.include('Deployment 3 of shop failed: app: rolled back');
    expect(stage.run('show')).to.match(/^app: demo:1 running$/m);
  });

  it("keeps its visitors' requests waiting until it is back after the hook has failed", () => {
    const { id } = stage.world.view.serviceByName('shop_web')!;
    stage.world.checkers.push((_before, view) => {
      const serves = view
        .tasksOfService(id)
        .some((task) => isWanted(task) && task.status.state === 'running');
      expect(serves || isBeingReplaced(view, id)).to.equal(true);
    });
    stage.run(`deploy migrate:crash,job,volume web:2,${owner}`);
    expect(stage.run('run 40')).to.include('Deployment 2 of shop failed');
  });

  it('waits for a hook that was changed by hand, although no label names it', () => {
    const web = 'volume,exclusive,after=app-pre-start';
    stage.run(`deploy app-pre-start:done1,job,volume app:1,${web} prune=service:web prune=service:migrate`);
    stage.run('run 60');
    stage.run(`deploy app-pre-start:endless,job,volume app:2,${web}`);
    stage.run('run 15');
    stage.run('update app-pre-start:done-lives8s');
    expect(turnsIn(60)).to.deep.equal(['shop_app-pre-start', 'shop_app']);
  });

  it('stops for the hook of the deployment that adds the label', () => {
    stage.run(`deploy migrate:done1,job,volume web:2,${owner.replace('exclusive,', '')}`);
    stage.run('run 40');
    stage.run(`deploy migrate:done2,job,volume web:3,${owner}`);
    expect(turnsIn(60)).to.deep.equal(['shop_web', 'shop_migrate']);
    expect(stage.run('show')).to.include('web: demo:3 running');
  });

  for (const [start, settings] of [
    ['undo 2', 'volume,exclusive,after=migrate'],
    ['scale web 1', owner],
  ])
    it(`is not started by "${start}" beside any turn of a hook that was run by hand`, () => {
      for (const line of [
        `deploy migrate:done1,job,volume,replicas=3 web:1,${settings}`,
        'run 60',
        'scale web 0',
        'run 15',
        'update migrate:done-lives8s',
        'run 2',
        start!,
      ])
        stage.run(line);
      expect(turnsIn(90)).to.deep.equal(['shop_migrate', 'shop_web']);
    });

  for (const retries of ['', ',retries'])
    it(`does not run beside the other replicas of a hook that has failed${retries && ' and may retry'}`, () => {
      stage.run(
        `deploy migrate:lives3s,job,volume,replicas=3${retries} web:2,volume,exclusive,after=migrate on-failure=rollback`,
      );
      expect(turnsIn(120)).to.deep.equal(['shop_web', 'shop_migrate']);
      expect(stage.run('show')).to.include('web: demo:1 running');
    });

  it('stops for two jobs, which take turns', () => {
    stage.run(`deploy migrate:done2,job,volume seed:done1,job,volume web:2,${owner},after=seed`);
    expect(turnsIn(60)).to.deep.equal(['shop_web', 'shop_migrate', 'shop_seed']);
    expect(stage.run('show')).to.include('web: demo:2 running');
  });

  it('stops for a hook that alone has the label', () => {
    const web = owner.replace('exclusive,', '');
    stage.run(`deploy migrate:done1,job,volume web:2,${web}`);
    stage.run('run 40');
    stage.run(`deploy migrate:done2,job,volume,exclusive web:2,${web}`);
    expect(turnsIn(60)).to.deep.equal(['shop_web', 'shop_migrate']);
    expect(stage.run('show')).to.include('web: demo:2 running');
  });

  it('stops for the hook of its successor', () => {
    stage.run(`deploy migrate:done2,job,volume app:1,${owner} prune=service:web`);
    expect(turnsIn(60)).to.deep.equal(['shop_web', 'shop_migrate', 'shop_app']);
  });
});

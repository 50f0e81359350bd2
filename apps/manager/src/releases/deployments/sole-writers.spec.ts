import { consequencesOfChange } from '#libs/compose/changes';
import { volumeRule } from '#libs/orchestrator';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { rootAccess } from '../../api/routing/index.js';
import { historyOf } from './deployment-table.js';
import { presentDeployment } from './deployments.presenter.js';
import { Stage } from './testing/stage.js';

function deployed(...releases: string[]): Stage {
  const stage = new Stage(
    new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 6_000, lifeMs: () => 0 }),
  );
  for (const services of releases) for (const line of [`deploy ${services}`, 'run 40']) stage.run(line);
  return stage;
}

/** Fails if another task runs while the present one does. Returns how many others run in the end. */
function goBack(stage: Stage, command: string): number {
  const running = () =>
    [...stage.world.view.tasks.all()].flatMap(({ id, status }) => (status.state === 'running' ? id : []));
  const sole = running()[0]!;
  stage.world.checkers.push(() => {
    if (running().includes(sole)) expect(running()).to.have.length(1);
  });
  for (const line of [command, 'run 60']) stage.run(line);
  expect(running()).to.not.include(sole);
  return running().length;
}

describe('going back from a version with exclusive data to one that shares it', () => {
  for (const command of ['undo', 'rollback db']) {
    for (const data of ['volume', 'anonymous'])
      it(`has one writer of ${data} data in "${command}"`, () => {
        const stage = deployed(`db:1,${data},start-first,back-first`, `db:2,${data},exclusive`);
        expect(goBack(stage, command)).to.equal(1);
        expect(stage.run('show')).to.equal('db: demo:1 running');
      });

    it(`starts no added replica beside the sole writer in "${command}"`, () => {
      expect(goBack(deployed('db:1,volume,replicas=2', 'db:2,volume,exclusive'), command)).to.equal(2);
    });
  }

  it('brings back a pruned second writer after the sole one has stopped', () => {
    const stage = deployed('db:1,volume worker:1,volume', 'db:2,volume,exclusive prune=service:worker');
    expect(goBack(stage, 'undo')).to.equal(2);
  });

  it('warns of the downtime, and not of two writers', () => {
    const { view } = deployed('db:1,anonymous,start-first', 'db:2,anonymous,exclusive').world;
    const before = view.serviceByName('shop_db')!;
    const warnings = [...volumeRule({ view, spec: before.previousSpec!, before, isRollback: true })];
    expect(warnings.join()).to.include('is down until').and.not.include('at the same time');
  });

  it('shows the downtime in the plan of an undo that adds replicas', () => {
    const { view } = deployed('db:1,volume,replicas=2', 'db:2,volume,exclusive').world;
    const { spec: before, previousSpec } = view.serviceByName('shop_db')!;
    const differences = [{ field: 'image', change: 'changed' as const }];
    const change = {
      before,
      after: previousSpec!,
      differences,
      tasks: 1,
      isRecreated: false,
      goesBack: true,
    };
    expect(consequencesOfChange(change).join()).to.include('is down while its only task is replaced');
  });
});

describe('making a shared volume exclusive', () => {
  /** Fails if a task of `db:2` ever runs beside a worker that mounts the volume. */
  function run(stage: Stage, command: string): string {
    stage.world.checkers.push((_, view) => {
      const writers = [...view.tasks.all()]
        .filter(({ status }) => status.state === 'running')
        .map(({ revisionId }) => view.revisions.get(revisionId)!.taskTemplate.ContainerSpec!)
        .flatMap(({ Mounts, Image }) => (Mounts?.length ? Image!.split('@')[0]! : []));
      if (writers.includes('demo:2')) expect(writers).to.deep.equal(['demo:2']);
    });
    for (const line of [command, 'run 60']) stage.run(line);
    return stage.run('show');
  }

  it('prunes the other writer first', () => {
    const stage = deployed('db:1,volume worker:1,volume');
    expect(run(stage, 'deploy db:2,volume,exclusive prune=service:worker')).to.equal('db: demo:2 running');
  });

  it('first updates a writer that gives the volume up', () => {
    const stage = deployed('db:1,volume worker:1,volume,replicas=3');
    const shown = run(stage, 'deploy db:2,volume,exclusive worker:3,replicas=3,in-turn');
    expect(shown).to.include('db: demo:2 running');
  });

  it('first updates a writer that gives the volume up in an undo', () => {
    const stage = deployed('db:2,volume,exclusive worker:3,start-first', 'db:1,volume worker:1,volume');
    stage.run('spoil 3 slow');
    expect(run(stage, 'undo')).to.include('db: demo:2 running');
  });

  it('leaves the volume shared if that writer cannot go back', () => {
    const stage = deployed('db:2,volume,exclusive worker:3,start-first', 'db:1,volume worker:1,volume');
    stage.run('spoil 3 crash');
    expect(run(stage, 'undo')).to.include('db: demo:1 running');
    const row = historyOf(stage.world.view, 'shop').at(-1)!;
    expect(row.notes.join()).to.include('worker no longer mounts');
    expect(presentDeployment(rootAccess(), stage.world.view, row).notes.join()).not.to.include('mounts');
  });

  it('is refused if that writer waits for the other', () => {
    const stage = deployed('db:1,volume worker:1,volume,after=db');
    expect(stage.run('deploy db:2,volume,exclusive worker:3,after=db')).to.include(
      'docker service scale worker=0',
    );
  });

  it('is refused if the deployment leaves that writer out', () => {
    const stage = deployed('db:1,volume worker:1,volume');
    expect(stage.run('deploy db:2,volume,exclusive')).to.include('docker service scale worker=0');
  });

  it('returns to one replica when one service is undone', () => {
    const stage = deployed('db:2,volume,exclusive', 'db:1,volume,replicas=3');
    expect(run(stage, 'undo-service db')).to.equal('db: demo:2 running');
  });

  for (const next of ['start-first', 'replicas=2'])
    it(`stops the sole writer before a shared version with ${next} starts`, () => {
      expect(run(deployed('db:2,volume,exclusive'), `deploy db:1,volume,${next}`)).to.include(
        'db: demo:1 running',
      );
    });

  it('warns of a canary beside the sole writer', () => {
    const { view } = deployed('db:2,volume,exclusive').world;
    const before = view.serviceByName('shop_db')!;
    const spec = { ...before.spec, Labels: { 'enxame.rollout': 'canary' } };
    expect([...volumeRule({ view, spec, before })].join()).to.include('writes beside the old one');
  });

  it('is refused beside a writer that stays', () => {
    const stage = deployed('db:1,volume worker:1,volume');
    expect(stage.run('deploy db:1,volume,exclusive worker:1,volume')).to.include('the exclusive volume data');
  });

  it('lets a second writer in only after the sole one has stopped', () => {
    const stage = deployed('db:2,volume,exclusive');
    expect(run(stage, 'deploy db:1,volume worker:1,volume')).to.include('worker: demo:1 running');
  });

  it('first removes an added writer in an undo', () => {
    const stage = deployed('db:2,volume,exclusive', 'db:1,volume worker:1,volume');
    expect(run(stage, 'undo')).to.equal('db: demo:2 running');
  });
});

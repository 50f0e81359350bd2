import { expect } from 'chai';
import { Stage } from '../../releases/deployments/testing/stage.js';
import { abortTarget } from '../../releases/rollouts/rollout-commands.js';
import { rootAccess } from '../../api/routing/index.js';
import { jobWriterObjections, secondReplicaRule } from './exclusive-volumes.js';
import { planRestore, rollbackTarget } from './service-changes.js';
import { storeAsExclusive } from '../../releases/deployments/testing/stored-exclusive.js';

function staged(...lines: string[]): Stage {
  const stage = new Stage();
  for (const line of lines) stage.run(line);
  return stage;
}

describe('a job that is started by hand', () => {
  const waits = 'after=migrate,needs=migrate:completed';
  for (const [owner, expected] of [
    [`web:1,volume,exclusive,${waits}`, ['refusal']],

    [`web:1,volume,exclusive,replicas=0,${waits}`, []],
    [`web:1,volume,${waits}`, []],
  ] as const)
    it(`gets ${expected[0] ?? 'no objection'} beside ${owner}`, () => {
      const { view } = staged(`deploy migrate:done1,job,volume ${owner}`, 'run 20').world;
      const objections = jobWriterObjections(view, view.serviceByName('shop_migrate')!.spec);
      expect(
        Array.from(objections, (each) => (typeof each === 'string' ? 'warning' : 'refusal')),
      ).to.deep.equal(expected);
    });

  it('is refused beside an owner, unless it was stored so', () => {
    const stage = staged('deploy migrate:done1,job,volume web:1,volume', 'run 20');
    storeAsExclusive(stage, 'web');
    const { view } = stage.world;
    const { spec } = view.serviceByName('shop_migrate')!;
    const kinds = [spec, { ...spec, Name: 'new' }].map(
      (job) => typeof [...jobWriterObjections(view, job)][0],
    );
    expect(kinds).to.deep.equal(['string', 'object']);
  });

  it('gets no objection while a deployment has stopped the owner', () => {
    const web = `volume,exclusive,${waits}`;
    const { view } = staged(
      `deploy migrate:done1,job,volume web:1,${web}`,
      'run 20',
      `deploy migrate:endless,job,volume web:2,${web}`,
      'run 10',
    ).world;
    expect([...jobWriterObjections(view, view.serviceByName('shop_migrate')!.spec)]).to.deep.equal([]);
  });
});

describe('an exclusive host path', () => {
  const web = 'bind,exclusive,after=migrate,needs=migrate:completed';

  it('is not written by its service while a migration runs', () => {
    const stage = staged(
      `deploy migrate:done1,job,bind web:1,${web}`,
      'run 20',
      `deploy migrate:endless,job,bind web:2,${web}`,
      'run 10',
    );
    expect(stage.run('show')).to.equal('migrate: demo:endless running\nweb: demo:1 pending');
  });

  it('gets no second replica if its service is pinned', () => {
    const before = staged('deploy web:1,bind,exclusive', 'run 20').world.view.serviceByName('shop_web')!;
    const Labels = { ...before.spec.Labels, 'enxame.volumes': 'pinned' };
    const spec = { ...before.spec, Labels, Mode: { Replicated: { Replicas: 2 } } };
    expect([...secondReplicaRule({ view: new Stage().world.view, spec, before } as never)].join()).to.include(
      '/srv/uploads, which is exclusive',
    );
  });

  for (const MaxReplicas of [0, 1])
    it(`${MaxReplicas ? 'gets one' : 'gets none'} that drops the pin, with max_replicas_per_node ${MaxReplicas}`, () => {
      const live = staged('deploy web:1,bind,exclusive', 'run 20').world.view.serviceByName('shop_web')!;
      const before = { spec: { ...live.spec, Labels: { ...live.spec.Labels, 'enxame.volumes': 'pinned' } } };
      const TaskTemplate = { ...live.spec.TaskTemplate, Placement: { MaxReplicas } };
      const spec = { ...live.spec, TaskTemplate, Mode: { Replicated: { Replicas: 2 } } };
      expect([...secondReplicaRule({ view: new Stage().world.view, spec, before } as never)]).to.have.length(
        1 - MaxReplicas,
      );
    });

  for (const [services, isRefused] of [
    ['web:1,bind,exclusive worker:1,bind', true],
    ['web:1,bind worker:1,bind,exclusive', true],
    ['web:1,bind,exclusive,global', false],
    ['web:1,bind,replicas=2 worker:1,bind', false],
  ] as const)
    it(`is ${isRefused ? 'refused' : 'accepted'} in ${services}`, () => {
      expect(new Stage().run(`deploy ${services}`).startsWith('refused')).to.equal(isRefused);
    });
});

describe('going back from a migration that runs', () => {
  const running = () =>
    staged('deploy migrate:done1,job', 'run 20', 'deploy migrate:endless,job', 'run 5').world;

  it('is refused for an abort, which names the command that stops it', () => {
    const { view } = running();
    expect(() => abortTarget(view, view.serviceByName('shop_migrate')!)).to.throw(
      'enxame stack cancel shop --stop-jobs',
    );
  });

  it('gets a warning for a rollback, which runs the earlier one as in Swarm', () => {
    const { view, nowMs, newId } = running();
    const job = view.serviceByName('shop_migrate')!;
    const { warnings } = planRestore(
      { view, nowMs, newId, access: rootAccess() },
      job,
      rollbackTarget(view, job),
    );
    expect(warnings.join()).to.contain('runs the earlier command');
  });
});

describe('a second writer in a deployment', () => {
  for (const [services, isRefused] of [
    ['web:1,volume,exclusive worker:1,volume', true],
    ['web:1,volume worker:1,volume,exclusive', true],
    ['web:1,volume,exclusive once:done1,volume,no-restart', true],
    ['web:1,volume worker:1,volume', false],
  ] as const)
    it(`is ${isRefused ? 'refused' : 'accepted'} in ${services}`, () => {
      expect(new Stage().run(`deploy ${services}`).startsWith('refused')).to.equal(isRefused);
    });
});

describe('a second replica', () => {
  for (const [first, next, isRefused] of [
    ['volume,exclusive', 'volume,exclusive,replicas=2', true],
    ['volume,exclusive', 'volume,exclusive,range=1..3', true],
    ['volume,exclusive', 'volume,replicas=2', false],
    ['volume,exclusive', 'volume,exclusive,spread,replicas=2', false],

    ['exclusive', 'exclusive,replicas=2', false],
  ] as const)
    it(`is ${isRefused ? 'refused' : 'allowed'} for ${next} after ${first}`, () => {
      const stage = staged(`deploy web:1,${first}`, 'run 20');
      expect(stage.run(`deploy web:1,${next}`).includes('which is exclusive')).to.equal(isRefused);
    });

  it('is refused after a stop', () => {
    const stage = staged('deploy web:1,volume,exclusive', 'run 20', 'scale web 0', 'run 20');
    expect(stage.run('scale web 2')).to.include('which is exclusive');
  });
});

describe('a rollback of a start-first service with a volume', () => {
  it('warns that the old task stops first, and not of two writers', () => {
    const stage = staged(
      'deploy web:1,volume,start-first',
      'run 20',
      'deploy web:2,volume,start-first',
      'run 20',
    );
    stage.run('undo');
    expect(stage.run('warnings')).to.include('stops the old task first').and.not.include('at the same time');
  });
});

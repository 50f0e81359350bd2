import { type Mount, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { serviceOf } from '../../releases/deployments/testing/service-text.js';
import { Stage } from '../../releases/deployments/testing/stage.js';
import { addedWriterError } from './added-writer.js';
import { storeAsExclusive } from '../../releases/deployments/testing/stored-exclusive.js';
import { overlappingRunsRule, secondReplicaRule } from './exclusive-volumes.js';

const db = 'db:1,volume,exclusive';

function staged(...lines: string[]): Stage {
  const stage = new Stage();
  for (const line of lines) for (const each of [line, 'quietly 70']) stage.run(each);
  return stage;
}

describe('a deployment with another writer of an exclusive volume', () => {
  for (const [what, earlier, next, isRefused] of [
    ['a new service', [db], `${db} worker:1,volume`, true],
    ['a new service beside an omitted owner', [db], 'worker:1,volume', true],
    ['a new mount', [`${db} worker:1`], `${db} worker:1,volume`, true],
    ['a new host path', ['db:1,bind,exclusive'], 'db:1,bind,exclusive worker:1,bind', true],
    ['a new one-off service', [db], `${db} once:done1,volume,no-restart`, true],
    ['a new cron job', [db], `${db} dump:done1,volume,cron`, true],
    ['a new job that follows the owner', [db], `${db} seed:done1,job,volume,after=db`, true],
    ['a new owner beside a writer', ['worker:1,volume'], `${db} worker:1,volume`, true],
    [
      'a service that has never had a replica',
      [`${db} worker:1,volume,replicas=0`],
      `${db} worker:1,volume`,
      true,
    ],
    [
      'a stopped writer that only ever took turns with the owner',
      [db, `${db},replicas=0 worker:1,volume`],
      `${db} worker:1,volume`,
      true,
    ],
    [
      'writers that take turns',
      [db, `${db},replicas=0 worker:1,volume`],
      `${db} worker:1,volume,replicas=0`,
      false,
    ],
    ['a job that the owner waits for', [db], `migrate:done1,job,volume ${db},after=migrate`, false],
    ['an owner that drops the label', [db], 'db:1,volume worker:1,volume', false],
    ['an owner that gives the volume up', [db], 'db:2 worker:1,volume', false],
    ['a renamed owner', [db], 'data:1,volume,exclusive prune=service:db:first', false],
    ['services that are created together', [], `${db} worker:1,volume,after=db`, true],
    [
      'a job that is created with an owner that does not wait for it',
      [],
      `seed:done1,job,volume ${db}`,
      true,
    ],
    ['a label on a volume that is shared', ['db:1,volume worker:1,volume'], `${db} worker:1,volume`, true],
  ] as const)
    it(`is ${isRefused ? 'refused' : 'accepted'} for ${what}`, () => {
      const answer = staged(...earlier.map((each) => `deploy ${each}`)).run(`deploy ${next}`);
      expect(answer).to.match(isRefused ? /^refused: .* would write to the exclusive volume/ : /was started/);
    });

  it('is accepted for stored services that share it', () => {
    const stage = staged('deploy db:1,volume worker:1,volume');
    storeAsExclusive(stage, 'db');
    expect(stage.run(`deploy ${db} worker:2,volume`)).to.include('was started');
  });
});

describe('a deployment with a second replica on an exclusive volume', () => {
  for (const [what, earlier, next, isRefused] of [
    ['a renamed owner', db, 'data:1,volume,exclusive,replicas=2 prune=service:db:first', true],
    ['a cron job that becomes a service', `${db},cron,replicas=2`, `${db},replicas=2`, true],
    ['a job that becomes a service', 'db:done1,job,volume,exclusive,replicas=2', `${db},replicas=2`, true],
    ['replicas that begin to mount it', 'db:1,replicas=2', `${db},replicas=2`, true],
    ['a first deployment', 'other:1', `${db},replicas=2`, true],
    ['a label on replicas that share it', 'db:1,volume,replicas=2', `${db},replicas=2`, true],
    ['replicas on nodes of their own', db, `${db},spread,replicas=2`, false],
  ] as const)
    it(`is ${isRefused ? 'refused' : 'accepted'} for ${what}`, () => {
      const answer = staged(`deploy ${earlier}`).run(`deploy ${next}`);
      expect(answer).to.match(isRefused ? /^refused: .*a second replica would write/ : /was started/);
    });

  it('is accepted for stored replicas that share it, even after a stop', () => {
    const stage = staged('deploy db:1,volume,replicas=2');
    storeAsExclusive(stage, 'db');
    const answers = [`deploy ${db},replicas=3`, 'quietly 70', 'scale db 0', 'scale db 2'].map((line) =>
      stage.run(line),
    );
    expect(answers.join()).not.to.include('refused');
  });
});

describe('a job with two replicas', () => {
  for (const [settings, atOnce] of [
    ['volume', 2],
    ['volume,exclusive', 1],
    [`volume ${db},after=seed`, 1],
  ] as const)
    it(`runs ${atOnce} at once with ${settings}, and completes both`, () => {
      const stage = settings.includes(db) ? staged(`deploy ${db}`) : new Stage();
      const count = (state: string) =>
        [...stage.world.view.tasks.all()].filter(
          ({ status, serviceId }) =>
            status.state === state && serviceId === stage.world.view.serviceByName('shop_seed')?.id,
        ).length;
      let most = 0;
      stage.world.checkers.push(() => void (most = Math.max(most, count('running'))));
      for (const line of [`deploy seed:done1,job,replicas=2,${settings}`, 'quietly 60']) stage.run(line);
      expect([most, count('complete')]).to.deep.equal([atOnce, 2]);
    });
});

describe('a cron job whose runs may overlap', () => {
  it('is refused only if its volume is exclusive', () => {
    const warnings = (settings: string): string => {
      const spec = serviceOf(`dump:1,cron,${settings}`).spec as ServiceSpec;
      spec.Labels!['enxame.cron.overlap'] = 'allow';
      return [...overlappingRunsRule({ view: new Stage().world.view, spec, before: undefined })].join();
    };
    expect(warnings('volume,exclusive')).to.include('several runs would write to volume shop_data');
    expect(warnings('volume')).to.equal('');
  });
});

describe('a service that is created by hand with an exclusive volume', () => {
  const worker = serviceOf('worker:1,volume').spec as ServiceSpec;

  it('is refused as soon as the owner exists', () => {
    const stage = new Stage();
    stage.run(`deploy ${db}`);
    expect(addedWriterError(stage.world.view, worker)?.message).to.equal(
      'service shop_worker would write to the exclusive volume shop_data while shop_db does. Mount it read-only, or set enxame.volumes.exclusive=false on shop_db if sharing is safe',
    );
  });

  it('is accepted beside an owner that is stopped', () => {
    expect(addedWriterError(staged(`deploy ${db}`, 'scale db 0').world.view, worker)).to.equal(undefined);
  });
});

describe('a well-known database directory', () => {
  const mount = (Target: string, more: Partial<Mount> = {}): Mount => ({
    Type: 'volume',
    Source: 'rows',
    Target,
    ...more,
  });
  const named = (Name: string, Mounts: Mount[], Labels = {}): ServiceSpec => ({
    Name,
    Labels,
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts } },
  });
  const data = '/var/lib/postgresql/data';
  const part = (Subpath: string) => ({ VolumeOptions: { Subpath } });
  const { view } = new Stage().world;

  for (const [what, owner, other, isRefused] of [
    ['a second writer', named('db', [mount(data)]), mount('/backup'), true],
    [
      'a second writer of a versioned path',
      named('db', [mount('/var/lib/postgresql/18/docker/')]),
      mount('/b'),
      true,
    ],
    ['a reader', named('db', [mount(data)]), mount('/backup', { ReadOnly: true }), false],
    [
      'a writer that the label allows',
      named('db', [mount(data)], { 'enxame.volumes.exclusive': 'false' }),
      mount('/b'),
      false,
    ],
    [
      'a writer of another directory',
      named('db', [mount(data, part('pg'))]),
      mount('/b', part('pg2')),
      false,
    ],
    [
      'a writer of its other volume',
      named('db', [mount(data), mount('/dumps', { Source: 'dumps' })]),
      mount('/b', { Source: 'dumps' }),
      false,
    ],
  ] as const)
    it(`${isRefused ? 'refuses' : 'accepts'} ${what}`, () => {
      expect(addedWriterError(view, named('other', [other]), [owner]) !== undefined).to.equal(isRefused);
    });

  it('refuses a second replica only where both would get the same files', () => {
    const refusals = (Labels: object): number => {
      const spec = { ...named('db', [mount(data)], Labels), Mode: { Replicated: { Replicas: 2 } } };
      return [...secondReplicaRule({ view, spec, before: undefined })].length;
    };
    expect([refusals({ 'enxame.volumes': 'pinned' }), refusals({})]).to.deep.equal([1, 0]);
  });
});

import type { ServiceSpec } from '#libs/model';
import { volumeRule } from '#libs/orchestrator';
import { expect } from 'chai';
import { serviceOf } from '../../releases/deployments/testing/service-text.js';
import { Stage } from '../../releases/deployments/testing/stage.js';
import { addedWriterError } from './added-writer.js';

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
    ['services that are created together', [], `${db} worker:1,volume,after=db`, false],
    ['services that share it already', [`${db} worker:1,volume`], `${db} worker:2,volume`, false],
    [
      'a retry',
      [`${db} api:crash worker:1,volume,after=api`],
      `${db} api:1 worker:1,volume,after=api`,
      false,
    ],
    [
      'a writer that was stopped',
      [`${db} worker:1,volume`, `${db} worker:1,volume,replicas=0`],
      `${db} worker:1,volume`,
      false,
    ],
  ] as const)
    it(`is ${isRefused ? 'refused' : 'accepted'} for ${what}`, () => {
      const answer = staged(...earlier.map((each) => `deploy ${each}`)).run(`deploy ${next}`);
      expect(answer).to.match(isRefused ? /^refused: .* would write to the exclusive volume/ : /was started/);
    });
});

describe('a deployment with a second replica on an exclusive volume', () => {
  for (const [what, earlier, next, isRefused] of [
    ['a renamed owner', db, 'data:1,volume,exclusive,replicas=2 prune=service:db:first', true],
    ['a cron job that becomes a service', `${db},cron,replicas=2`, `${db},replicas=2`, true],
    ['a job that becomes a service', 'db:done1,job,volume,exclusive,replicas=2', `${db},replicas=2`, true],
    ['replicas that begin to mount it', 'db:1,replicas=2', `${db},replicas=2`, true],
    [
      'renamed replicas that share it',
      `${db},replicas=2`,
      'data:1,volume,exclusive,replicas=2 prune=service:db:first',
      false,
    ],
    ['replicas that share it already', `${db},replicas=2`, `${db},replicas=3`, false],
  ] as const)
    it(`is ${isRefused ? 'refused' : 'accepted'} for ${what}`, () => {
      const answer = staged(`deploy ${earlier}`).run(`deploy ${next}`);
      expect(answer).to.match(isRefused ? /^refused: .*a second replica would write/ : /was started/);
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
  it('gets a warning only if its volume is exclusive', () => {
    const warnings = (settings: string): string => {
      const spec = serviceOf(`dump:1,cron,${settings}`).spec as ServiceSpec;
      spec.Labels!['enxame.cron.overlap'] = 'allow';
      return [...volumeRule({ view: new Stage().world.view, spec, before: undefined })].join();
    };
    expect(warnings('volume,exclusive')).to.include('several runs write to its volume');
    expect(warnings('volume')).to.equal('');
  });
});

describe('a service that is created by hand with an exclusive volume', () => {
  const worker = serviceOf('worker:1,volume').spec as ServiceSpec;

  it('is refused once the owner is proven, so that "docker stack deploy" can still create both', () => {
    const stage = new Stage();
    stage.run(`deploy ${db}`);
    expect(addedWriterError(stage.world.view, worker)).to.equal(undefined);
    stage.run('quietly 30');
    expect(addedWriterError(stage.world.view, worker)?.message).to.equal(
      'service shop_worker would write to the exclusive volume shop_data while shop_db does. Mount it read-only, or set enxame.volumes.exclusive=false on shop_db if sharing is safe',
    );
  });

  it('is accepted beside an owner that is stopped', () => {
    expect(addedWriterError(staged(`deploy ${db}`, 'scale db 0').world.view, worker)).to.equal(undefined);
  });
});

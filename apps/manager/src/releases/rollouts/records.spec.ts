import { stackLabel, type SecretId, type ServiceId, type ServiceSpec, type Task } from '#libs/model';
import { findRollout, latestRollout, planArchiveTrim, specHistory, stableVersion } from '#libs/orchestrator';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/access.js';
import { versionToRun } from '../../inspection/commands/run-spec.js';
import { routesIn } from '../../traffic/gateway/cluster-routes.js';
import { promote } from '../../cluster/leader/testing/rollout-actions.js';
import { addRolloutRecords } from '../../migrations/rollout-records.js';
import { World } from '../../cluster/leader/testing/world.js';
import { requireNotHeld } from '../../objects/services/payload-references.js';
import {
  planCreate,
  planRemoval,
  planRestore,
  planUpdate,
  type ServiceWrite,
} from '../../objects/services/service-changes.js';
import { abortTarget, requireLatest } from './rollout-commands.js';

const second = 1_000_000_000;
const web = 'web' as ServiceId;

describe('rollout records', () => {
  let world: World;

  beforeEach(() => {
    world = new World({ prepareMs: () => 0, startMs: () => 1_000, stopMs: () => 0, lifeMs: () => 0 });
    world.tasksPerPassMax = 1_000;
    world.addNode('n1');
  });

  const context = () => ({ view: world.view, nowMs: world.nowMs, newId: world.newId, access: rootAccess() });
  const specOf = (Image: string, more: Partial<ServiceSpec> = {}): ServiceSpec => ({
    Name: 'web',
    TaskTemplate: { ContainerSpec: { Image } },
    UpdateConfig: { Parallelism: 1, FailureAction: 'rollback', Monitor: 20 * second },
    ...more,
  });
  /** Creates or updates the service, and lets `seconds` pass. */
  function send(spec: ServiceSpec, seconds = 0): ServiceWrite {
    const stored = world.view.serviceByName(spec.Name);
    const write = stored
      ? planUpdate(context(), stored, spec, { version: stored.version })
      : planCreate(context(), spec.Name as ServiceId, spec);
    world.commit(write.changes);
    world.settle();
    world.runFor(seconds * 1000);
    return write;
  }
  const refusalOf = (spec: ServiceSpec): string | undefined => send(spec).refusals[0]?.message;
  const image = (): string | undefined => world.service(web).spec.TaskTemplate.ContainerSpec?.Image;
  const latest = () => latestRollout(world.service(web));
  const port = (PublishedPort: number) => ({ EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort }] } });
  const site = (host: string) => ({ Labels: { 'enxame.http': host, 'enxame.http.port': '80' } });

  it('keep their outcome through many later updates and the removal of the service, for a week', () => {
    const ids = [send(specOf('demo:1'), 30), send(specOf('demo:crash'), 30)].map(
      ({ rolloutId }) => rolloutId!,
    );
    for (let version = 2; version < 40; version++) ids.push(send(specOf(`demo:${version}`)).rolloutId!);
    expect(world.service(web).rollouts).to.have.length.below(8);
    world.commit(planRemoval(context(), world.service(web)));
    expect(ids.map((id) => findRollout(world.view, id)?.state)).to.deep.equal([
      'succeeded',
      'rolled-back',
      ...Array<string>(38).fill('superseded'),
    ]);
    const dayMs = 24 * 3_600_000;
    expect(planArchiveTrim(world.view, world.nowMs + 6 * dayMs)).to.deep.equal([]);
    world.commit(planArchiveTrim(world.view, world.nowMs + 8 * dayMs));
    expect(findRollout(world.view, ids[0]!)).to.equal(undefined);
  });

  it('keep a failed version failed in the history when it is scaled to 0', () => {
    const paused = { UpdateConfig: { FailureAction: 'pause' } } as const;
    send(specOf('demo:1', paused), 30);
    send(specOf('demo:crash', paused), 30);
    send(specOf('demo:crash', { ...paused, Mode: { Replicated: { Replicas: 0 } } }), 30);
    expect(latest().state).to.equal('untried');
    const { outcome, reason } = specHistory(world.view, world.service(web)).at(-1)!;
    expect(outcome).to.equal('failed');
    expect(reason).to.include('failure or early termination');
  });

  it('refuse a promotion that names a rollout which was replaced', () => {
    send(specOf('demo:1'), 30);
    const [tested, pushed] = ['demo:2', 'demo:3'].map((each) => send(specOf(each)).rolloutId);
    expect(() => requireLatest(world.service(web), tested)).to.throw('is not the latest rollout');
    requireLatest(world.service(web), pushed);
  });

  describe('of an open update', () => {
    it('hold the old port until the update has ended', () => {
      send(specOf('demo:1', port(8080)), 30);
      send(specOf('demo:2', port(8081)), 5);
      const other = specOf('demo:1', { Name: 'other', ...port(8080) });
      expect(refusalOf(other)).to.include('port 8080 is reserved by service web');
      world.runFor(30_000);
      expect(refusalOf(other)).to.equal(undefined);
    });

    it('let a stack hand the port over, and then pause instead of rolling back', () => {
      const stack = { Labels: { [stackLabel]: 'shop' } };
      send(specOf('demo:1', { ...stack, ...port(8080) }), 30);
      send(specOf('demo:lives8s', { ...stack, ...port(8081) }), 5);
      send(specOf('demo:1', { Name: 'other', ...stack, ...port(8080) }), 30);
      expect(latest()).to.include({ state: 'failed', stage: 'paused' });
      expect(latest().reason).to.include(
        "Cannot roll back: port '8080' is already in use by service 'other'",
      );
    });

    it('hold the old host name, and get it back from a service that was waiting for it', () => {
      send(specOf('demo:1', site('shop.example.com')), 30);
      send(specOf('demo:1', { Name: 'second', ...site('shop.example.com') }), 1);
      send(specOf('demo:lives8s', site('new.example.com')), 5);
      expect(refusalOf(specOf('demo:1', { Name: 'third', ...site('shop.example.com') }))).to.include(
        'is reserved by service web',
      );
      world.runFor(30_000);
      const served = (id: string) => routesIn(world.view).get(id as ServiceId)?.routes.length;
      expect([image(), served('web'), served('second')]).to.deep.equal(['demo:1', 1, 0]);
    });

    it('go back to a host name that another service has reserved too', () => {
      send(specOf('demo:1', site('shop.example.com')), 30);
      send(specOf('demo:1', { Name: 'second', ...site('shop.example.com') }), 30);
      send(specOf('demo:slow', { Name: 'second', ...site('second.example.com') }), 1);
      send(specOf('demo:lives8s', site('new.example.com')), 30);
      expect(image()).to.equal('demo:1');
    });

    it('hold the old secret', () => {
      const secret = { id: 'key' as SecretId, spec: { Name: 'key', Data: '' } };
      world.commit([{ op: 'put', table: 'secrets', object: secret }]);
      const Secrets = [{ SecretID: 'key', SecretName: 'key', File: { Name: 'key' } }];
      send(specOf('', { TaskTemplate: { ContainerSpec: { Image: 'demo:1', Secrets } } }), 30);
      send(specOf('demo:2'), 5);
      expect(() => requireNotHeld(world.view, 'secret', secret)).to.throw('a rollback would need the secret');
      world.runFor(30_000);
      requireNotHeld(world.view, 'secret', secret);
    });

    it('hold the password files that only their routes name', () => {
      const Data = btoa(`anna:{SHA}${'A'.repeat(27)}=`);
      const secrets = ['old', 'new'].map((Name) => ({ id: Name as SecretId, spec: { Name, Data } }));
      world.commit(secrets.map((object) => ({ op: 'put', table: 'secrets', object })));
      const guardedBy = (name: string) => ({
        Labels: { ...site('shop.example.com').Labels, 'enxame.http.auth': name },
      });
      send(specOf('demo:1', guardedBy('old')), 30);
      send(specOf('demo:2', guardedBy('new')), 1);
      for (const secret of secrets) {
        expect(() => requireNotHeld(world.view, 'secret', secret)).to.throw('Its update has not ended');
        requireNotHeld(world.view, 'config', secret);
      }
      world.runFor(30_000);
      // Without an update, a password file can be replaced by removing and creating it.
      for (const secret of secrets) requireNotHeld(world.view, 'secret', secret);
    });
  });

  for (const [seconds, when] of [
    [30, 'was proven'],
    [2, 'ran only for a moment'],
  ] as const) {
    it(`make "enxame run" use the version before a paused update, if that ${when}`, () => {
      const UpdateConfig = { Parallelism: 1, Order: 'start-first' } as const;
      send(specOf('demo:1', { UpdateConfig }), seconds);
      send(specOf('demo:crash', { UpdateConfig }), 10);
      const chosen = (asked: { latest?: boolean }) =>
        versionToRun(world.service(web), asked).service.spec.TaskTemplate.ContainerSpec?.Image;
      expect([chosen({}), chosen({ latest: true })]).to.deep.equal(['demo:1', 'demo:crash']);
    });
  }

  const globalOn = (node: string, Mode: ServiceSpec['Mode'] = { Global: {} }) => ({
    Mode,
    TaskTemplate: {
      ContainerSpec: { Image: 'demo:1' },
      Placement: { Constraints: [`node.hostname==${node}`] },
    },
  });

  for (const Mode of [{ Global: {} }, { GlobalJob: {} }])
    it(`are untried in the mode ${Object.keys(Mode)[0]} if no node meets the constraints`, () => {
      send({ Name: 'web', ...globalOn('typo', Mode) }, 1);
      expect(latest()).to.include({ state: 'untried', reason: 'no node meets its constraints' });
    });

  it('fail if an update takes every node from a global service that was running', () => {
    send({ Name: 'web', ...globalOn('n1') }, 30);
    send({ Name: 'web', ...globalOn('typo') }, 30);
    expect(latest()).to.include({ state: 'failed', reason: 'no node meets its constraints' });
  });

  it('roll back the canary of a global service at its deadline if no node takes the new version', () => {
    const Labels = { 'enxame.rollout': 'canary', 'enxame.rollout.deadline': '30s' };
    send(specOf('demo:1', { Labels, ...globalOn('n1') }), 30);
    const { rolloutId } = send(specOf('demo:1', { Labels, ...globalOn('typo') }), 40);
    expect(findRollout(world.view, rolloutId!)).to.include({
      state: 'rolled-back',
      reason: 'no progress for 30s',
    });
    expect(world.view.tasksOfService(web).map(({ status }) => status.state)).to.deep.equal(['running']);
  });

  describe('with an exclusive volume', () => {
    const Labels = { 'enxame.volumes.exclusive': 'true' };
    const canary = { Labels: { ...Labels, 'enxame.rollout': 'canary' } };
    const tasks = (): readonly Readonly<Task>[] => world.view.tasksOfService(web);
    function reportAnonymousVolume(): void {
      const { id, status } = tasks()[0]!;
      const container = { id: 'c' as never, pid: 1, hasAnonymousVolumes: true } as const;
      world.commit([{ op: 'patch', table: 'tasks', id, fields: { status: { ...status, container } } }]);
      world.settle();
    }

    it('refuse a canary if the image has a VOLUME', () => {
      send(specOf('demo:1', canary), 30);
      reportAnonymousVolume();
      expect(refusalOf(specOf('demo:2', canary))).to.include('would write to the same volume');
    });

    it("refuse a canary of a VOLUME's writer, also with the settings that enxame deploy adds", () => {
      const order = { Parallelism: 1, Order: 'start-first' } as const;
      const Labels = { ...canary.Labels, [stackLabel]: 'shop' };
      const deployed = { Labels, UpdateConfig: order, RollbackConfig: order };
      send(specOf('demo:1', deployed), 30);
      reportAnonymousVolume();
      const { refusals } = send(specOf('demo:2', deployed), 5);
      expect(refusals.join()).to.include('which is exclusive');
      expect(tasks()).to.have.length(1);
    });

    it('roll back a canary that admission lets through, before it starts a task', () => {
      send(specOf('demo:1', canary), 30);
      reportAnonymousVolume();
      const { spec } = world.service(web);
      const { rolloutId } = send({ ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 1 } }, 30);
      expect([findRollout(world.view, rolloutId!)?.state, tasks().length]).to.deep.equal(['rolled-back', 1]);
    });

    it('stop the writer of a named volume first, even with the order start-first', () => {
      const writer = (Image: string): ServiceSpec => ({
        Name: 'web',
        Labels,
        TaskTemplate: {
          ContainerSpec: { Image, Mounts: [{ Type: 'volume', Source: 'data', Target: '/data' }] },
        },
        UpdateConfig: { Parallelism: 1, Order: 'start-first' },
      });
      send(writer('demo:1'), 30);
      world.checkers.push(() => {
        const writing = tasks().filter(({ status }) => ['starting', 'running'].includes(status.state));
        expect(writing).to.have.length.below(2);
      });
      send(writer('demo:2'), 30);
      expect(latest().state).to.equal('succeeded');
    });
  });

  describe('that a migration has added', () => {
    const canary = {
      Labels: {
        'enxame.rollout': 'canary',
        'enxame.rollout.step-time': '1s',
        'enxame.rollout.promote': 'manual',
      },
    };

    beforeEach(() => {
      send(specOf('demo:1', canary), 30);
      send(specOf('demo:2', canary), 30);
      const [ofService, ofTask] = [
        { rollouts: undefined, stableRevisionId: undefined },
        { rolloutId: undefined, reportAfterMs: undefined },
      ];
      world.commit([{ op: 'patch', table: 'services', id: web, fields: ofService }]);
      for (const { id } of world.view.tasks.all())
        world.commit([{ op: 'patch', table: 'tasks', id, fields: ofTask }]);
      world.commit(addRolloutRecords(world.view));
      expect(addRolloutRecords(world.view)).to.deep.equal([]);
      world.changeLeader(0);
    });

    it('let a waiting canary be promoted', () => {
      const { id } = latest();
      promote(world, web);
      world.runFor(60_000);
      expect(latest()).to.include({ id, state: 'succeeded' });
      expect(stableVersion(world.service(web))?.revisionId).to.equal(world.service(web).revisionId);
    });

    it('let a waiting canary be aborted', () => {
      const { id } = latest();
      const service = world.service(web);
      world.commit(planRestore(context(), service, abortTarget(world.view, service)).changes);
      world.settle();
      world.runFor(60_000);
      expect([findRollout(world.view, id)?.state, latest().state, image()]).to.deep.equal([
        'rolled-back',
        'succeeded',
        'demo:1',
      ]);
    });
  });
});

import { expect } from 'chai';
import type { NodeId, ServiceSpec } from '#libs/model';
import { standbys } from '#libs/orchestrator';
import { volumeSetsOf } from '../volume-backups/backup-sources.js';
import { failure } from '../volumes/node-volumes.js';
import { CopyChecker } from './copy-checker.js';
import { dueHandovers } from './handover-items.js';
import { latestPromotionOf, planPromotion } from './promotion-rules.js';
import { sharedStandbyRule } from './standby-rule.js';
import { hasWriterOn } from './stop-order.js';
import { errorWith } from './testing/faults.js';
import { StandbyWorld, takenPort } from './testing/standby-world.js';

describe('a database on n1 with an automatic failover', () => {
  let cluster: StandbyWorld;
  const view = () => cluster.world.view;

  async function add(
    Name: string,
    volumes: string[],
    place: string,
    more: Partial<ServiceSpec> = {},
    ReadOnly = true,
  ): Promise<void> {
    const Mounts = volumes.map((Source) => ({
      Type: 'volume' as const,
      Source,
      Target: `/${Source}`,
      ReadOnly,
    }));
    cluster.world.createService({
      Name,
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: {
        ContainerSpec: { Image: more.Mode ? 'demo:done' : 'demo:1', Mounts },
        Placement: { Constraints: [`node.hostname${place}`] },
      },
      ...more,
    });
    await cluster.runFor(60_000);
  }

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.setManagers(['n1', 'n2', 'n3']);
    cluster.deploy({ 'enxame.standby': '10s', 'enxame.failover': 'auto' });
    await cluster.runFor(60_000);
  });

  const sides: Record<string, () => Promise<void>> = {
    'a finished job that was tied to n1': async () => {
      await add('dump', ['rows'], '==n1', {
        Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
      });
      expect(cluster.findings).to.deep.equal([]);
    },
    'a reader that is tied to n1': () => add('reader', ['rows'], '==n1'),
    'a reader that was tied to n1 before the label': async () => {
      cluster.deploy({});
      await add('reader', ['rows'], '==n1');
      expect(cluster.standby).to.equal(undefined);
      cluster.deploy({ 'enxame.standby': '10s', 'enxame.failover': 'auto' });
      await cluster.runFor(60_000);
    },
    "a tied reader, after the standby's node was drained": async () => {
      await add('reader', ['rows'], '==n1');
      cluster.setAvailability('n2', 'drain');
      await cluster.runFor(120_000);
      expect(['n2', 'n3'].map((name) => cluster.machines.get(name)!.copies.size)).to.deep.equal([0, 1]);
    },
    'a reader that reserves too much': () =>
      add('greedy', [], '', {
        TaskTemplate: {
          ContainerSpec: {
            Image: 'demo:1',
            Mounts: [{ Type: 'volume', Source: 'rows', Target: '/rows', ReadOnly: true }],
          },
          Resources: { Reservations: { MemoryBytes: 2 ** 50 } },
        },
      }),
    'a failed update of its own to a volume on another node': async () => {
      await add('other', ['far'], '==n3', {}, false);
      const { id, spec } = structuredClone(view().serviceByName('db')!);
      spec.TaskTemplate.ContainerSpec = {
        Image: 'demo:bad',
        Mounts: [{ Type: 'volume', Source: 'far', Target: '/rows' }],
      };
      cluster.world.updateService(id, spec);
      await cluster.runFor(60_000);
      expect(cluster.findings).to.deep.equal([]);
    },
    'a writer that fits no node': () => add('typo', ['rows'], '==n9', {}, false),
    'a reader whose host port is taken elsewhere': () => {
      return add('reader', ['rows'], '!=n4', {
        EndpointSpec: { Ports: [{ PublishMode: 'host', PublishedPort: takenPort, TargetPort: 81 }] },
      });
    },
    'an update of its own that wants a volume on another node': async () => {
      await add('other', ['far'], '==n3', {}, false);
      const { id, spec } = structuredClone(view().serviceByName('db')!);
      spec.TaskTemplate.ContainerSpec!.Mounts!.push({ Type: 'volume', Source: 'far', Target: '/far' });
      cluster.world.updateService(id, spec);
      await cluster.runFor(60_000);
      expect(cluster.findings).to.deep.equal([]);
    },
    'a service that also wants a volume on another node': async () => {
      await add('other', ['far'], '==n3', {}, false);
      await add('compare', ['far', 'rows'], '!=n4', {}, false);
      expect(cluster.places.at(-1)).to.match(/far is on n3/);
      await add('asking', ['far', 'rows'], '!=n4', { Labels: { 'enxame.standby': '10s' } }, false);
      expect(cluster.findings).to.deep.equal([]);
    },
  };
  for (const [name, prepare] of Object.entries(sides)) {
    it(`fails over beside ${name}`, async () => {
      await prepare();
      cluster.kill('n1');
      await cluster.runFor(90_000);
      expect(cluster.home).to.be.oneOf(['n2', 'n3']);
    });

    it(`loses nothing in a shutdown beside ${name}`, async () => {
      await prepare();
      cluster.world.patchNode('n1' as NodeId, {
        status: { ...view().nodes.get('n1')!.status, stopping: 'poweroff' },
      });
      await cluster.runFor(50_000);
      const { state, loss } = latestPromotionOf(view(), 'rows') ?? {};
      expect([state, loss]).to.deep.equal(['done', undefined]);
    });
  }

  const mistakes: Record<string, (task: ServiceSpec['TaskTemplate']) => unknown> = {
    constraint: (task) => (task.Placement = { Constraints: ['node.hostname==n9'] }),
    reservation: (task) => (task.Resources = { Reservations: { MemoryBytes: 2 ** 50 } }),
    image: (task) => (task.ContainerSpec!.Image = 'demo:bad'),
  };
  const departures: Record<string, () => unknown> = {
    loss: () => cluster.kill('n1'),
    drain: () => cluster.setAvailability('n1', 'drain'),
    promotion: () => cluster.promote(),
    "loss that follows a drain of the standby's node": async () => {
      cluster.setAvailability('n2', 'drain');
      await cluster.runFor(90_000);
      cluster.kill('n1');
    },
  };
  for (const Source of ['rows', 'other'])
    for (const [mistake, make] of Object.entries(mistakes))
      for (const [departure, leave] of Object.entries(departures))
        it(`runs the serving version after a ${departure}, if an update with volume ${Source} has a wrong ${mistake}`, async () => {
          const { id, spec, revisionId } = structuredClone(view().serviceByName('db')!);
          spec.TaskTemplate.ContainerSpec!.Mounts![0]!.Source = Source;
          spec.Labels!['enxame.standby'] = '2m';
          make(spec.TaskTemplate);
          cluster.world.updateService(id, spec);
          await cluster.runFor(20_000);
          expect(cluster.findings).to.deep.equal([]);
          expect(volumeSetsOf(view(), view().services.get(id)!)).to.deep.equal([['rows']]);
          await leave();
          await cluster.runFor(90_000);
          const after = view().services.get(id)!;
          expect(cluster.home).to.not.equal('n1');
          expect([cluster.places, after.revisionId, after.spec.Labels]).to.deep.equal([
            [cluster.home, cluster.home],
            revisionId,
            spec.Labels,
          ]);
        });

  for (const [departure, leave] of Object.entries(departures))
    it(`keeps a version that serves but is not proven yet through a ${departure}, with later labels`, async () => {
      const release = async (Image: string, Labels = {}) => {
        const { id, spec } = structuredClone(view().serviceByName('db')!);
        spec.TaskTemplate.ContainerSpec!.Image = Image;
        cluster.world.updateService(id, {
          ...spec,
          Labels: { ...spec.Labels, ...Labels },
          UpdateConfig: { Monitor: 600e9 },
        });
        await cluster.runFor(20_000);
        return view().services.get(id)!;
      };
      const serving = await release('demo:2');
      const failed = await release('demo:bad', { team: 'shop' });
      await leave();
      await cluster.runFor(90_000);
      const { revisionId, spec } = view().services.get(serving.id)!;
      expect(cluster.home).to.not.equal('n1');
      expect([cluster.places, revisionId, spec.Labels]).to.deep.equal([
        [cluster.home, cluster.home],
        serving.revisionId,
        failed.spec.Labels,
      ]);
    });

  it('keeps added ports and routes in a takeover, and leads moved ones to the serving version', async () => {
    const release = async (Image: string, site: string, targets: number[]) => {
      const { id, spec } = structuredClone(view().serviceByName('db')!);
      spec.TaskTemplate.ContainerSpec!.Image = Image;
      spec.Labels!['enxame.http'] = site;
      spec.Labels!['enxame.http.port'] = String(targets[0]);
      spec.EndpointSpec = {
        Ports: targets.map((TargetPort, at) => ({ PublishedPort: 5000 + at, TargetPort })),
      };
      cluster.world.updateService(id, spec);
      await cluster.runFor(30_000);
    };
    await release('demo:2', 'old.example.com', [80]);
    await release('demo:bad', 'new.example.com', [8080, 90]);
    cluster.kill('n1');
    await cluster.runFor(90_000);
    const { TaskTemplate, Labels, EndpointSpec } = view().serviceByName('db')!.spec;
    expect([
      TaskTemplate.ContainerSpec!.Image,
      Labels!['enxame.http'],
      Labels!['enxame.http.port'],
      EndpointSpec!.Ports!.map(({ TargetPort }) => TargetPort),
    ]).to.deep.equal(['demo:2', 'new.example.com', '80', [80, 90]]);
  });

  it('restarts after a crash, although its update fits no node', async () => {
    const { id, spec } = structuredClone(view().serviceByName('db')!);
    const [task] = view().tasksOfService(id);
    mistakes['constraint']!(spec.TaskTemplate);
    cluster.world.updateService(id, spec);
    await cluster.runFor(20_000);
    cluster.world.failTask(task!);
    await cluster.runFor(20_000);
    const running = view()
      .tasksOfService(id)
      .filter(({ status }) => status.state === 'running');
    expect(running.map(({ nodeId, revisionId }) => [nodeId, revisionId])).to.deep.equal([
      ['n1', task!.revisionId],
    ]);
  });

  it("gets its image back on the standby's node", async () => {
    cluster.lacksImages = true;
    await cluster.runFor(20_000);
    expect(cluster.lacksImages).to.equal(false);
  });

  it('moves its standby at once from a node that is lost', async () => {
    cluster.kill('n2');
    await cluster.runFor(30_000);
    expect(cluster.standby).to.equal('n3');
  });

  it('doubts the last copy from a home whose file system is damaged', async () => {
    cluster.disturb = (step) => {
      if (step === 'before fetch')
        throw errorWith({ kind: 'source', reason: 'Bad message', disk: 'corrupt' }, 'Bad message');
    };
    await cluster.runFor(20_000);
    cluster.silence('n1');
    await cluster.runFor(15_000);
    cluster.kill('n1');
    expect(planPromotion(view(), 'rows').warnings.join()).to.contain('may be damaged');
    await cluster.runFor(60_000);
    expect(latestPromotionOf(view(), 'rows')?.doubt).to.contain('may be damaged');
  });

  for (const kept of [[], [{ Type: 'volume' as const, Source: 'rows', Target: '/old' }]])
    it(`is not rolled back past an unproven version that writes to a new volume, beside ${kept.length} old`, () => {
      for (const Image of ['demo:2', 'demo:bad']) {
        const { id, spec } = structuredClone(view().serviceByName('db')!);
        spec.TaskTemplate.ContainerSpec = {
          Image,
          Mounts: [{ Type: 'volume', Source: 'next', Target: '/rows' }, ...kept],
        };
        cluster.world.updateService(id, { ...spec, UpdateConfig: { Monitor: 600e9 } });
        cluster.world.runFor(20_000);
      }
      expect(view().serviceByName('db')!.previousSpec!.TaskTemplate.ContainerSpec!.Image).to.equal('demo:2');
    });

  it('lets a reader with data of its own finish in a shutdown', async () => {
    await add('reader', ['rows'], '!=n4');
    for (const name of ['db', 'web']) cluster.world.removeService(view().serviceByName(name)!.id);
    cluster.world.runFor(5_000);
    const isSpared = () => hasWriterOn(view(), ['rows'], { id: 'n1' as NodeId, hostname: 'n1' });
    expect(isSpared()).to.equal(false);
    const { id, status } = view().tasksOfService(view().serviceByName('reader')!.id)[0]!;
    cluster.world.commit([
      {
        op: 'patch',
        table: 'tasks',
        id,
        fields: { status: { ...status, container: { ...status.container!, hasAnonymousVolumes: true } } },
      },
    ]);
    expect(isSpared()).to.equal(true);
  });

  it('warns of another writer with a long grace period', () => {
    const { spec } = structuredClone(view().serviceByName('web')!);
    const warnings = () => [...sharedStandbyRule({ view: view(), spec } as never)].join();
    expect(warnings()).to.equal('');
    spec.TaskTemplate.ContainerSpec!.StopGracePeriod = 120e9;
    expect(warnings()).to.contain('db stays down until service web has stopped, which may take 2m');
  });

  for (const [mistake, make] of Object.entries(mistakes))
    it(`runs after a promotion, if an update with a wrong ${mistake} was forced again after the loss`, async () => {
      const { id, spec } = structuredClone(view().serviceByName('db')!);
      spec.Labels!['enxame.failover'] = 'manual';
      make(spec.TaskTemplate);
      cluster.world.updateService(id, spec);
      await cluster.runFor(20_000);
      cluster.kill('n1');
      cluster.world.updateService(id, { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 1 } });
      await cluster.runFor(20_000);
      cluster.promote({ acceptsLoss: true, isOldNodeOff: true });
      await cluster.runFor(30_000);
      expect(cluster.places).to.deep.equal(['n2', 'n2']);
    });

  it('fails over although a request for its image has timed out', async () => {
    cluster.disturb = (step) => {
      if (step === 'before image')
        throw failure({ id: 'n2' as NodeId, hostname: 'n2' }, new Error('no response'));
    };
    cluster.deploy({ 'enxame.standby': '10s', 'enxame.failover': 'auto' }, ['node.hostname!=n4']);
    await cluster.runFor(30_000);
    cluster.kill('n1');
    await cluster.runFor(90_000);
    expect(cluster.home).to.equal('n2');
  });

  it("fails over if the leader is lost in the last step of a shutdown's handover", async () => {
    cluster.disturb = (step) => {
      if (step !== 'after promote') return;
      cluster.loseLeader();
      cluster.disturb = () => undefined;
    };
    cluster.world.patchNode('n1' as NodeId, {
      status: { ...view().nodes.get('n1')!.status, stopping: 'poweroff' },
    });
    const rows = () => Array.from(standbys.rows(view()).all(), ({ id }) => id);
    const before = rows();
    await cluster.runFor(60_000);
    expect([cluster.home, rows()]).to.deep.equal(['n1', before]);
    cluster.kill('n1');
    await cluster.runFor(90_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
  });

  it('gets its rounds while a pull hangs', async () => {
    cluster.isRegistrySilent = true;
    cluster.deploy({ 'enxame.standby': '10s' }, ['node.hostname!=n4']);
    await cluster.runFor(1);
    cluster.world.runFor(60_000);
    expect(cluster.findings.join()).to.contain('is late');
    await cluster.runFor(1);
    expect(cluster.findings.join()).to.contain('still being pulled').and.not.contain('is late');
  }).timeout(20_000);

  it('stops after the other services in a handover', async () => {
    await add('reader', ['rows'], '!=n4');
    const { id, spec } = structuredClone(view().serviceByName('reader')!);
    spec.TaskTemplate.ContainerSpec!.StopGracePeriod = 90e9;
    cluster.world.updateService(id, spec);
    await cluster.runFor(20_000);
    const seen = new Set<string>();
    cluster.disturb = () =>
      void seen.add(
        [...view().tasks.all()]
          .flatMap(({ serviceId, nodeId, status }) =>
            nodeId === 'n1' && status.state === 'running' ? serviceId : [],
          )
          .sort()
          .join(),
      );
    cluster.promote();
    await cluster.runFor(60_000);
    expect([...seen]).to.deep.equal(['db,reader,web', 'db,web', 'db', '']);
  });

  it('runs after a drain, although its update waited for a volume elsewhere', async () => {
    await sides['an update of its own that wants a volume on another node']!();
    cluster.setAvailability('n1', 'drain');
    await cluster.runFor(90_000);
    expect(cluster.places.sort()).to.deep.equal(['n2', 'n2', 'n3']);
  });

  it('reports a copy that has vanished between rounds, until it is back', async () => {
    const clock = { nowMs: () => cluster.world.nowMs };
    const check = (isWhole: boolean | null): Promise<void> =>
      new CopyChecker({
        store: { view, propose: (changes) => Promise.resolve(cluster.commit(changes) as never) },
        nodes: { ask: () => Promise.resolve(isWhole as never) },
        clock,
        steadyClock: clock,
      }).check();
    await check(null);
    expect(cluster.findings).to.deep.equal([]);
    await check(false);
    expect(cluster.findings.join()).to.contain('removed files');
    cluster.kill('n1');
    await check(true);
    expect(cluster.findings.join()).not.to.contain('removed files');
  });

  it('keeps its home in the quorum during a shutdown, until it runs on the new one', async () => {
    const waits = new Set<boolean>();
    const isAwaited = (): boolean =>
      [...dueHandovers.ids(view())].some((id) => dueHandovers.build(view(), id));
    cluster.world.checkers.push(() => {
      if (cluster.home === 'n2' && cluster.places.join() !== 'n2,n2') waits.add(isAwaited());
    });
    cluster.world.patchNode('n1' as NodeId, {
      status: { ...view().nodes.get('n1')!.status, stopping: 'poweroff' },
    });
    await cluster.runFor(40_000);
    expect([[...waits], cluster.places, isAwaited()]).to.deep.equal([[true], ['n2', 'n2'], false]);
  });

  for (const state of ['unknown', 'disconnected'] as const)
    it(`is handed over without a wait while the third node is ${state}`, async () => {
      cluster.world.patchNode('n3' as NodeId, { status: { ...view().nodes.get('n3')!.status, state } });
      cluster.promote();
      await cluster.runFor(20_000);
      expect(cluster.places).to.deep.equal(['n2', 'n2']);
    });
});

import type { NodeId, ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { CopyChecker } from './copy-checker.js';
import { latestPromotionOf } from './promotion-rules.js';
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

  for (const Source of ['rows', 'other'])
    it(`starts the serving version after a takeover, if an update with volume ${Source} fits no node`, async () => {
      const { id, spec, revisionId } = structuredClone(view().serviceByName('db')!);
      spec.TaskTemplate.ContainerSpec!.Mounts![0]!.Source = Source;
      spec.TaskTemplate.Placement = { Constraints: ['node.hostname==n9'] };
      cluster.world.updateService(id, spec);
      await cluster.runFor(60_000);
      cluster.kill('n1');
      await cluster.runFor(90_000);
      expect([cluster.places, view().services.get(id)!.revisionId]).to.deep.equal([['n2', 'n2'], revisionId]);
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
});

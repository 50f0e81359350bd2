import { expect } from 'chai';
import type { AppliedChange, NodeId } from '#libs/model';
import { leases, standbys } from '#libs/orchestrator';
import { divergedVolumes } from './diverged-items.js';
import { planPromotion, planRequest, storePromotion } from './promotion-rules.js';
import { standbyFindings } from './standby-findings.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('a takeover from n1 whose volumes are regrouped', () => {
  let cluster: StandbyWorld;
  const auto = { 'enxame.standby': '10s', 'enxame.failover': 'auto' };
  const view = () => cluster.world.view;

  /** An update that cannot start would be rolled back, so a service of another name replaces it. */
  function replaceWeb(sources: string[], labels: Record<string, string>): void {
    const { id, spec } = [...view().services.all()].find((each) => each.spec.Name !== 'db')!;
    const Mounts = sources.map((Source) => ({ Type: 'volume' as const, Source, Target: `/${Source}` }));
    cluster.world.commit([{ op: 'delete', table: 'services', id }]);
    cluster.world.createService({
      ...spec,
      Name: `${spec.Name}2`,
      Labels: { 'enxame.volumes': 'pinned', ...labels },
      TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts } },
    });
  }

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3', 'n4']);
    cluster.setManagers(['n1', 'n3', 'n4']);
    cluster.deploy(auto);
    cluster.world.runFor(5_000);
    cluster.commit([]);
    await cluster.runFor(30_000);
  });

  for (const labels of [{}, { 'enxame.standby': '10s' }, auto] as Record<string, string>[])
    it(`takes the whole copy if a part leaves with the labels ${JSON.stringify(labels)}`, async () => {
      cluster.kill('n1');
      replaceWeb(['uploads'], labels);
      await cluster.runFor(90_000);
      expect(cluster.places).to.deep.equal(['n2', 'n2']);
    });

  it('waits for a promotion, which takes the whole copy, if that part asks for one', async () => {
    cluster.kill('n1');
    replaceWeb(['uploads'], { ...auto, 'enxame.failover': 'manual' });
    await cluster.runFor(90_000);
    expect(cluster.home).to.equal('n1');
    expect(JSON.stringify(standbyFindings(view(), cluster.world.nowMs))).to.contain(
      'web2 shares the volumes',
    );
    cluster.commit(planRequest(view(), 'rows', { acceptsLoss: true, isOldNodeOff: true }));
    await cluster.runFor(60_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
  });

  for (const [title, labels, volumes, services] of [
    ['leaves it to its newer standby', { 'enxame.standby': '10s' }, ['rows'], ['db']],
    ['takes it along and names its service', {}, ['rows', 'uploads'], ['db', 'web2']],
  ] as const)
    it(`${title}, if a volume has left the group since the last round`, async () => {
      cluster.deploy({ 'enxame.standby': '1h' });
      await cluster.runFor(20_000);
      replaceWeb(['uploads'], labels);
      await cluster.runFor(40_000);
      cluster.kill('n1');
      await cluster.runFor(20_000);
      const plan = planPromotion(view(), 'rows');
      expect([plan.request.volumes, plan.services.map(({ spec }) => spec.Name)]).to.deep.equal([
        volumes,
        services,
      ]);
      for (const name of ['rows', 'uploads'].slice(0, 3 - volumes.length)) {
        cluster.commit(planRequest(view(), name, { acceptsLoss: true, isOldNodeOff: true }));
        await cluster.runFor(30_000);
      }
      expect(cluster.places.map((place) => /^n[234]$/.test(place))).to.deep.equal([true, true]);
    });

  it('refuses to move the rest of the copy for a volume that has left the group', async () => {
    cluster.deploy({ 'enxame.standby': '1h' });
    await cluster.runFor(20_000);
    replaceWeb(['uploads'], {});
    await cluster.runFor(20_000);
    expect(() => planPromotion(view(), 'uploads')).to.throw('enxame volume move uploads');
  });

  it('tells a home that has joined again about its old volumes once its former entry is removed', () => {
    const rebuilt: string[] = [];
    const node = { id: 'n1' as NodeId, hostname: 'n1' };
    cluster.world.commit([
      storePromotion(view(), { id: 'copy', volumes: ['rows'], from: node, to: node, cause: 'failover' }),
    ]);
    const change = { table: 'nodes', id: 'n1', before: view().nodes.get('n1') } as AppliedChange;
    divergedVolumes.onChange!(change, view(), (id) => rebuilt.push(id));
    expect(rebuilt).to.deep.equal(['copy']);
  });

  it('takes both copies if two groups are joined', async () => {
    replaceWeb(['uploads'], auto);
    await cluster.runFor(90_000);
    const nodes = Array.from(standbys.rows(view()).all(), ({ node }) => node?.id);
    expect([nodes, leases.rows(view()).size]).to.deep.equal([['n2', 'n2'], 2]);
    cluster.kill('n1');
    replaceWeb(['rows', 'uploads'], auto);
    await cluster.runFor(90_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
  });
});

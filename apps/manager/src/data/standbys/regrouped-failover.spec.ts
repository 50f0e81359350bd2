import { leases, standbys } from '#libs/orchestrator';
import { expect } from 'chai';
import { planRequest } from './promotion-rules.js';
import { standbyFindings } from './standby-states.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('an automatic failover whose volumes are grouped anew after the loss of n1', () => {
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
    expect(JSON.stringify(standbyFindings(view(), cluster.world.nowMs))).to.contain('web2 shares the copy');
    cluster.commit(planRequest(view(), 'rows', { acceptsLoss: true, isOldNodeOff: true }));
    await cluster.runFor(60_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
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

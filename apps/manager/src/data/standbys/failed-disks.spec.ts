import { standbys } from '#libs/orchestrator';
import { expect } from 'chai';
import { StandbyWorld } from './testing/standby-world.js';

describe('a container that mounts a volume with an automatic failover', () => {
  it('holds up a promotion, but is killed once the disk has turned read-only', async () => {
    const nodes = ['n1', 'n2', 'n3'];
    const cluster = new StandbyWorld(nodes);
    cluster.setManagers(nodes);
    cluster.deploy({ 'enxame.standby': '1m', 'enxame.failover': 'auto' });
    cluster.world.runFor(5_000);
    cluster.commit([]);
    await cluster.runFor(30_000);
    const home = cluster.machines.get('n1')!;
    home.containers = ['shipper'];
    cluster.promote();
    await cluster.runFor(30_000);
    expect([cluster.home, home.containers]).to.deep.equal(['n1', ['shipper']]);

    const [row] = standbys.rows(cluster.world.view).all();
    cluster.commit([standbys.patch(row!, { copy: { ...row!.copy!, readOnlyVolume: 'rows' } })]);
    await cluster.runFor(30_000);
    expect([cluster.home, home.containers]).to.deep.equal(['n2', []]);
  });
});

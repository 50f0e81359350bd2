import { type NodeId, type ServiceId, type Task } from '#libs/model';
import { promotions, standbys } from '#libs/orchestrator';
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

describe('a home that is up without its data', () => {
  for (const [failover, home] of [
    ['auto', 'n2'],
    ['manual', 'n1'],
  ] as const)
    it(`gets time for a late mount, and then leaves the volumes on ${home} with failover=${failover}`, async () => {
      const nodes = ['n1', 'n2', 'n3'];
      const cluster = new StandbyWorld(nodes);
      const { world } = cluster;
      cluster.setManagers(nodes);
      cluster.deploy({ 'enxame.standby': '1m', 'enxame.failover': failover });
      world.runFor(5_000);
      cluster.commit([]);
      await cluster.runFor(30_000);
      const [task] = world.view.tasksOfService('db' as ServiceId) as [Task];
      const status = { ...task.status, state: 'preparing', volumeFault: { volume: 'rows' } } as const;
      world.agents.disconnect(world.view, 'n1' as NodeId);
      cluster.commit([
        { op: 'delete', table: 'tasks', id: task.id },
        { op: 'put', table: 'tasks', object: { ...task, id: world.newId(), status } },
      ]);
      await cluster.runFor(20_000);
      expect(promotions.rows(world.view).size).to.equal(0);
      cluster.disturb = () => promotions.rows(world.view).size > 0 && world.agents.revive('n1' as NodeId);
      await cluster.runFor(20_000);
      expect(cluster.home).to.equal(home);
    });
});

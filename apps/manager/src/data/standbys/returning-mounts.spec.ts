import { isWanted, type ServiceSpec } from '#libs/model';
import { presentTasksOf } from '#libs/orchestrator';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/access.js';
import { planRestore, rollbackTarget } from '../../objects/services/service-changes.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('a rollback that brings a mount back, beside an automatic failover', () => {
  let cluster: StandbyWorld;
  const web = () => cluster.world.view.serviceByName('web')!;

  function rollBack(): void {
    const { view, nowMs, newId } = cluster.world;
    const context = { view, nowMs, newId, access: rootAccess() };
    const { changes, refusals } = planRestore(context, web(), rollbackTarget(view, web()));
    expect(refusals).to.deep.equal([]);
    cluster.commit(changes);
  }

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3', 'n4']);
    cluster.setManagers(['n2', 'n3', 'n4']);
    cluster.deploy({ 'enxame.standby': '10s', 'enxame.failover': 'auto' });
    await cluster.runFor(60_000);
    const spec = structuredClone(web().spec) as ServiceSpec;
    spec.TaskTemplate.ContainerSpec!.Mounts!.pop();
    cluster.world.updateService(web().id, spec);
    await cluster.runFor(60_000);
  });

  it('keeps the rounds and the failover of the serving version while that volume is on another node', async () => {
    cluster.kill('n1');
    await cluster.runFor(90_000);
    cluster.revive('n1');
    await cluster.runFor(60_000);
    rollBack();
    await cluster.runFor(60_000);
    expect(cluster.findings.join()).not.to.contain('failing');
    const [home, standby] = [cluster.home, cluster.standby];
    cluster.kill(home);
    await cluster.runFor(90_000);
    expect(cluster.places).to.deep.equal([standby, standby]);
  });

  it('counts an ended task of the wanted version that only a wrong clock puts before the earlier version', () => {
    const tasks = cluster.world.view.tasksOfService(web().id);
    const ended = { ...tasks.find(isWanted)!, createdAtMs: -60_000, desiredState: 'shutdown' };
    const view = { tasksOfService: () => [...tasks.filter((task) => !isWanted(task)), ended] };
    expect(presentTasksOf(view as never, web())).to.deep.equal([ended]);
  });

  it('fails over without that volume if the home was already silent', async () => {
    const { standby } = cluster;
    cluster.silence('n1');
    rollBack();
    await cluster.runFor(2_000);
    cluster.kill('n1');
    await cluster.runFor(90_000);
    expect(cluster.places).to.deep.equal([standby, standby]);
  });
});

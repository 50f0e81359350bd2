import { shownTaskSpec, type TaskSpec } from '#libs/model';
import { expect } from 'chai';
import { presentPromotion, StandbysController } from './standbys.controller.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('a node that cannot start the services of a promoted standby', () => {
  let cluster: StandbyWorld;
  const update = (fields: Partial<TaskSpec>): void => {
    for (const { id, spec } of cluster.world.view.services.all())
      cluster.world.updateService(id, { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...fields } });
  };

  async function start(refusing: string[], RestartPolicy?: TaskSpec['RestartPolicy']): Promise<void> {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.deploy();
    cluster.world.runFor(10_000);
    update({ RestartPolicy });
    cluster.world.runFor(20_000);
    cluster.commit([]);
    await cluster.runFor(30_000);
    expect([cluster.home, cluster.standby]).to.deep.equal(['n1', 'n2']);
    for (const node of refusing) cluster.world.agents.refusing.add(node);
  }

  for (const policy of [undefined, { Condition: 'none' }, { MaxAttempts: 1 }] as const)
    describe(`with the restart policy ${JSON.stringify(policy)}`, () => {
      it('gives the volumes back, and loses the standby', async () => {
        await start(['n2'], policy);
        cluster.promote();
        await cluster.runFor(120_000);
        expect([cluster.places, cluster.standby, cluster.findings]).to.deep.equal([['n1', 'n1'], 'n3', []]);
      });

      it('is skipped by a drain', async () => {
        await start(['n2'], policy);
        cluster.setAvailability('n1', 'drain');
        await cluster.runFor(200_000);
        expect(cluster.places).to.deep.equal(['n3', 'n3']);
      });

      it('passes the volumes on after a failover', async () => {
        await start(['n2'], policy);
        cluster.kill('n1');
        cluster.promote({ acceptsLoss: true, isOldNodeOff: true });
        await cluster.runFor(200_000);
        expect(cluster.places).to.deep.equal(['n3', 'n3']);
      });

      it('leaves them on a drained home if all nodes refuse, until a user tries again', async () => {
        await start(['n2', 'n3'], policy);
        cluster.setAvailability('n1', 'drain');
        await cluster.runFor(4_000_000);
        expect(cluster.places).to.deep.equal(['n1', 'n1']);
        expect(cluster.findings.join()).to.contain('failed there (No such image)');
        cluster.world.agents.refusing.clear();
        cluster.promote();
        await cluster.runFor(60_000);
        expect(cluster.places).to.deep.equal(['n3', 'n3']);
      }).timeout(60_000);
    });

  it('has not used up the attempts that the services get on the next home', async () => {
    await start([], { MaxAttempts: 1 });
    cluster.world.agents.spoiled.set('1', 'crash');
    update({ ForceUpdate: 1 });
    await cluster.runFor(60_000);
    expect(cluster.places).to.deep.equal([]);
    cluster.world.agents.spoiled.clear();
    cluster.promote();
    await cluster.runFor(30_000);
    expect(cluster.places).to.deep.equal(['n2', 'n2']);
  });

  it('gives the volumes back after an update that only fills in defaults', async () => {
    await start(['n2'], { Delay: 60e9 });
    cluster.promote();
    await cluster.runFor(20_000);
    expect(cluster.home).to.equal('n2');
    for (const { id, spec } of cluster.world.view.services.all()) {
      const ContainerSpec = { DNSConfig: {}, StopGracePeriod: 10e9, ...spec.TaskTemplate.ContainerSpec! };
      cluster.world.updateService(id, {
        ...spec,
        TaskTemplate: shownTaskSpec({ ...spec.TaskTemplate, ContainerSpec, ForceUpdate: 1 }),
      });
    }
    await cluster.runFor(200_000);
    expect(cluster.places).to.deep.equal(['n1', 'n1']);
  });

  it('keeps the volumes once the services have run there', async () => {
    await start([]);
    cluster.promote();
    await cluster.runFor(30_000);
    cluster.world.agents.refusing.add('n2');
    update({ ForceUpdate: 1 });
    await cluster.runFor(120_000);
    expect(cluster.home).to.equal('n2');
  });

  it('is not blamed if the former home refuses them too', async () => {
    await start(['n1', 'n2']);
    cluster.setAvailability('n3', 'pause');
    cluster.promote();
    await cluster.runFor(200_000);
    expect([cluster.home, cluster.standby, cluster.findings]).to.deep.equal(['n1', 'n2', []]);
  });

  it('is not blamed for services that did not start at home either', async () => {
    await start(['n1', 'n2'], { Condition: 'none' });
    update({ ForceUpdate: 1 });
    await cluster.runFor(30_000);
    cluster.promote();
    await cluster.runFor(120_000);
    const { to, waitingTasks } = presentPromotion(cluster.world.view, 'rows');
    expect([to, waitingTasks.map(({ needsUser }) => needsUser)]).to.deep.equal(['n2', [true, true]]);
  });

  it('is fit again once the port that was taken is free', async () => {
    await start(['n2']);
    cluster.world.agents.rejection = 'failed to bind host port for 0.0.0.0:5432/tcp';
    cluster.setAvailability('n3', 'pause');
    cluster.disturb = (step) => void (step === 'after promote' && cluster.nodesWithoutPorts.add('n2'));
    cluster.promote();
    await cluster.runFor(120_000);
    expect(presentPromotion(cluster.world.view, 'rows').refusal).to.contain('failed to bind');
    expect(cluster.findings.join()).to.contain('the port is in use');
    cluster.nodesWithoutPorts.clear();
    await cluster.runFor(30_000);
    expect([cluster.home, cluster.standby, cluster.findings]).to.deep.equal(['n1', 'n2', []]);
  });

  it('is not believed about its tasks while it does not answer', async () => {
    await start([]);
    cluster.promote();
    await cluster.runFor(30_000);
    const read = (facts: () => Promise<object>) =>
      new StandbysController(
        { view: () => cluster.world.view } as never,
        {} as never,
        { facts } as never,
        {} as never,
      ).getVolumePromotion('rows');
    expect((await read(() => Promise.resolve({}))).runningTasks).to.have.length(2);
    const { runningTasks, waitingTasks } = await read(() => Promise.reject(new Error('no answer')));
    expect([runningTasks, waitingTasks[0]!.error]).to.deep.equal([[], 'node n2 does not answer']);
  });
});

import { expect } from 'chai';
import { completeStandbysOf } from '#libs/orchestrator';
import { planNodeChange } from '../../scheduling/placement/node-plan.js';
import { standbyStates } from './standby-states.js';
import { standbyEffectsOf } from './stranded-standbys.js';
import { StandbyWorld } from './testing/standby-world.js';
describe('the standby of a database that writes nothing', () => {
  let cluster: StandbyWorld;
  let steps: string[];
  const copy = () => completeStandbysOf(cluster.world.view, 'rows')[0]!.copy;
  const scale = (Replicas: number): void => {
    const { id, spec } = cluster.world.view.serviceByName('db')!;
    cluster.world.updateService(id, { ...spec, Mode: { Replicated: { Replicas } } });
  };

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.sentBytes = 1;
    cluster.deploy({ 'enxame.standby': '20s' });
    await cluster.runFor(30_000);
    scale(0);
    await cluster.runFor(60_000);
    steps = [];
    cluster.disturb = (step) => void steps.push(step);
  });

  it('stays young without a round, until something is written', async () => {
    await cluster.runFor(200_000);
    expect([steps.includes('before offer'), copy().sentBytes]).to.deep.equal([false, 0]);
    expect(cluster.world.nowMs - copy().atMs).to.be.below(25_000);
    scale(1);
    await cluster.runFor(30_000);
    expect(copy().sentBytes).to.equal(1);
  });

  it('still finds an obstacle on its node, and a volume that is gone', async () => {
    cluster.nodesWithoutPorts.add('n2');
    await cluster.runFor(120_000);
    expect(cluster.standby).to.equal('n3');
    cluster.machines.get('n1')!.volumes.delete('rows');
    await cluster.runFor(30_000);
    expect(cluster.findings.join()).to.contain('the data of volume rows is missing on n1');
  });

  it('is named in the plan of a drain that moves it, or leaves it no node', () => {
    const plan = (name: string) => {
      const { view, nowMs, newId } = cluster.world;
      const node = view.nodes.get(name)!;
      return JSON.stringify(
        planNodeChange({ view, nowMs, newId }, node, { ...node.spec, Availability: 'drain' }, [
          standbyEffectsOf,
        ]),
      );
    };
    expect(plan('n2')).to.contain('The standby of rows, uploads moves to another node');
    expect(plan('n1')).not.to.contain('no standby');
    cluster.setAvailability('n3', 'drain');
    expect(plan('n2')).to.contain('rows, uploads will have no standby that can take over');
    expect(plan('n1')).to.contain('rows, uploads will have no standby that can take over');
  });

  it('is not ready on a node where its services cannot run', () => {
    cluster.setAvailability('n2', 'drain');
    expect(standbyStates(cluster.world.view, cluster.world.nowMs)[0]).to.include({
      condition: 'failing',
      reason: 'the services cannot run on n2: it takes no tasks',
    });
  });
});

import { promotions, volumeLocks } from '#libs/orchestrator';
import { expect } from 'chai';
import { StandbyWorld } from './testing/standby-world.js';

describe('a handover whose leader is lost after the stop has begun', () => {
  for (const moment of ['after a write', 'after fetch', 'after commit', 'before promote', 'after promote'])
    it(`goes on without another start on the old node: ${moment}`, async () => {
      const cluster = new StandbyWorld(['n1', 'n2']);
      const { world } = cluster;
      cluster.isSuccessorQuick = true;
      cluster.deploy();
      await cluster.runFor(20_000);
      const [{ home, standby }, started] = [cluster, new Set<string>()];
      let losses = 0;
      cluster.disturb = (step) => {
        for (const { id, nodeId } of world.view.tasks.all()) if (nodeId === home) started.add(id);
        if (step === moment && volumeLocks.rows(world.view).get('rows')?.stopsTasksOn && losses++ === 0)
          cluster.loseLeader();
      };
      cluster.promote();
      await cluster.runFor(40_000);
      expect(losses).to.be.above(0);
      expect(Array.from(promotions.rows(world.view).all(), ({ state }) => state)).to.deep.equal(['done']);
      expect([started.size, cluster.places]).to.deep.equal([2, [standby, standby]]);
    });
});

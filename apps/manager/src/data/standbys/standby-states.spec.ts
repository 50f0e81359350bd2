import { expect } from 'chai';
import type { NodeId } from '#libs/model';
import { relocate } from '../transfers/commit.js';
import { isCatchingUp, splitByCopy, standbyStates } from './standby-states.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('a standby after a restore', () => {
  for (const failover of ['auto', 'manual'])
    it(`is catching up until it could take over (${failover})`, async () => {
      const cluster = new StandbyWorld(['n1', 'n2', 'n3']);
      cluster.setManagers(['n1', 'n2', 'n3']);
      cluster.deploy({ 'enxame.standby': '1m', 'enxame.failover': failover });
      cluster.world.runFor(5_000);
      cluster.commit([]);
      const { world } = cluster;
      const state = () => standbyStates(world.view, world.nowMs)[0]!;
      const isBehind = () => isCatchingUp(world.view, state(), world.nowMs);
      await cluster.runFor(30_000);
      expect(isBehind()).to.equal(false);
      const [node, restoredAtMs] = [{ id: 'n1' as NodeId, hostname: 'n1' }, world.nowMs];
      world.commit(relocate(world.view, { id: 'uploads', from: node, to: node }));
      expect(isBehind()).to.equal(true);
      while (isBehind() && world.nowMs < restoredAtMs + 30_000) await cluster.runFor(500);
      expect(isBehind()).to.equal(false);
      expect(state().standby!.copy!.atMs).to.be.at.least(restoredAtMs);
      expect(state().failover?.isReady).to.equal(failover === 'auto' || undefined);
    });

  it('is catching up for a new volume that its late copy lacks', async () => {
    const cluster = new StandbyWorld(['n1', 'n2']);
    cluster.deploy();
    cluster.world.runFor(5_000);
    cluster.commit([]);
    await cluster.runFor(30_000);
    const { view, nowMs } = cluster.world;
    const parts = splitByCopy({
      ...standbyStates(view, nowMs)[0]!,
      condition: 'late',
      volumes: ['rows', 'new'],
    });
    expect(parts.map((part) => isCatchingUp(view, part, nowMs))).to.deep.equal([false, true]);
  });
});

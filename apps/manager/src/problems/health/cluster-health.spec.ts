import { nodeHealth, type NodeHealth } from '#libs/model';
import { expect } from 'chai';
import { managerId, MemoryStore, smallCluster, testTimeMs, workerId } from '../../api/testing/test-api.js';
import { gatherHealth } from './cluster-health.js';

describe('health of all nodes', () => {
  it("includes each node's report and clock offset, and no report for a node that does not respond", async () => {
    const objects = await smallCluster();
    const disk = { path: '/var/lib/enxame', bytes: 2, freeBytes: 1 };
    const times = [testTimeMs, testTimeMs + 100];
    const told = await gatherHealth(
      { store: new MemoryStore(objects), clock: { nowMs: () => times.shift() ?? testTimeMs + 100 } },
      {
        open: () => Promise.reject(new Error('no task has a log')),
        async call(id, _method, path) {
          expect(path).to.equal(nodeHealth);
          if (id === workerId) throw new Error('away');
          return { status: 200, body: { nowMs: testTimeMs + 5_100, disk } satisfies NodeHealth };
        },
      },
      false,
    );
    expect(told.rootEndsAtMs).to.be.greaterThan(testTimeMs);
    expect(told.nodes).to.deep.equal([
      {
        id: managerId,
        hostname: 'node-1',
        address: '10.9.0.1',
        isManager: true,
        overlayAddress: '10.9.0.1',
        hasWireGuard: false,
        health: { nowMs: testTimeMs + 5_100, disk, clockAheadMs: 5_000 },
      },
      {
        id: workerId,
        hostname: 'node-2',
        address: '10.9.0.2',
        isManager: false,
        overlayAddress: '10.9.0.2',
        hasWireGuard: false,
      },
    ]);
  });
});

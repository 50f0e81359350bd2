import { leaseMs, longLeaseMs, type LeaseTerms, type RenewalAnswer } from '#libs/leases';
import type { NodeId } from '#libs/model';
import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterAccess, type LeaderSession } from '../../node/cluster-access.js';
import { writeLeases } from './lease-file.js';
import { LeaseKeeper } from './lease-keeper.js';

const lease: LeaseTerms = {
  id: 'lease',
  volumes: ['data'],
  standbyId: 'standby',
  witness: { nodeId: 'n2' as NodeId, host: '127.0.0.1', port: 1 },
};

describe("a node's leases before its daemon restarts", () => {
  let stateDir: string;
  beforeEach(() => void (stateDir = mkdtempSync(join(tmpdir(), 'enxame-leases-'))));
  afterEach(() => rmSync(stateDir, { recursive: true }));

  it('are extended by the next leader if the first request gets no answer', async () => {
    await writeLeases(stateDir, [lease]);
    const deadlines = new Map([['data', leaseMs]]);
    const answers: (RenewalAnswer | undefined)[] = [undefined, { granted: [lease], released: [] }];
    const cluster = new ClusterAccess();
    const session: Pick<LeaderSession, 'renewLeases'> = {
      renewLeases: async ({ isLong }) => (isLong ? answers.shift() : undefined),
    };
    cluster.session = session as LeaderSession;
    const fences = Object.assign(deadlines, {
      nowMs: () => 0,
      guardWriters: async () => new Set<string>(),
      isWritten: () => true,
      endedFor: () => undefined,
    });
    const keeper = new LeaseKeeper({ stateDir, fences, cluster, log: () => undefined });
    keeper.start();
    await keeper.beforeRestart().finally(() => keeper.stop());
    expect(deadlines.get('data')).to.equal(longLeaseMs);
  });
});

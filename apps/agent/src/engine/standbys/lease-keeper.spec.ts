import { leaseMs, longLeaseMs, renewEveryMs, type LeaseTerms } from '#libs/leases';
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

describe("a node's leases", () => {
  let stateDir: string;
  beforeEach(() => void (stateDir = mkdtempSync(join(tmpdir(), 'enxame-leases-'))));
  afterEach(() => rmSync(stateDir, { recursive: true }));

  /** Each request without an answer takes `silenceMs`. Returns when the daemon may stop, and the lease left then. */
  async function restart({ unanswered = Infinity, silenceMs = 0, isWitnessUp = false }) {
    await writeLeases(stateDir, [lease]);
    const deadlines = new Map([['data', leaseMs]]);
    let [nowMs, asked] = [0, 0];
    const cluster = new ClusterAccess();
    const session: Pick<LeaderSession, 'renewLeases'> = {
      async renewLeases({ isLong }) {
        if (!isLong) return undefined;
        if (++asked > unanswered) return { granted: [lease], released: [] };
        nowMs += silenceMs;
        if (isWitnessUp) deadlines.set('data', nowMs + leaseMs);
        return undefined;
      },
    };
    cluster.session = session as LeaderSession;
    const fences = Object.assign(deadlines, {
      nowMs: () => nowMs,
      guardWriters: async () => new Set<string>(),
      isWritten: () => true,
      endedFor: () => undefined,
    });
    const keeper = new LeaseKeeper({ stateDir, fences, cluster, log: () => undefined });
    keeper.start();
    const error = await keeper.beforeRestart().catch(({ message }: Error) => message);
    keeper.stop();
    return { waitedMs: nowMs, leftMs: deadlines.get('data')! - nowMs, error };
  }

  /** Returns what each renewal held, and whether a deadline ran. A writer has no guard for the first `launching` ones. */
  async function confirm(launching: number): Promise<unknown[]> {
    const deadlines = new Map<string, number>();
    const seen: unknown[] = [];
    const cluster = new ClusterAccess();
    const fences = Object.assign(deadlines, {
      nowMs: () => 0,
      guardWriters: async () => new Set(seen.length < launching ? ['data'] : []),
      isWritten: () => true,
      endedFor: () => undefined,
    });
    const keeper = new LeaseKeeper({ stateDir, fences, cluster, log: () => undefined });
    await new Promise<void>((resolve) => {
      const session: Pick<LeaderSession, 'renewLeases'> = {
        async renewLeases({ held }) {
          seen.push([held, deadlines.get('data') === leaseMs]);
          if (held.length > 0) resolve();
          return { granted: [lease], released: [] };
        },
      };
      cluster.session = session as LeaderSession;
      keeper.start();
      keeper.follow(true);
    });
    keeper.stop();
    return seen;
  }

  for (const [when, launching] of [
    ['they are saved', 0],
    ['a starting container has its guard', 3],
  ] as const)
    it(`have no deadline until ${when}, and are then confirmed at once`, async () => {
      const seen = await confirm(launching);
      expect(seen.pop()).to.deep.equal([['lease'], true]);
      expect(seen.length).to.be.above(Math.max(1, launching));
      for (const each of seen) expect(each).to.deep.equal([[], false]);
    }).timeout(renewEveryMs - 500);

  const error = 'no leader has answered';
  const cases = [
    [
      'are extended by the next leader if the first request gets no answer',
      { unanswered: 1, silenceMs: 2_000 },
      { waitedMs: 2_000, leftMs: longLeaseMs, error: undefined },
    ],
    [
      'are extended after a request has timed out, while the standby renews them',
      { unanswered: 1, silenceMs: 10_000, isWitnessUp: true },
      { waitedMs: 10_000, leftMs: longLeaseMs, error: undefined },
    ],
    [
      'are not used up by the wait for a leader',
      { silenceMs: 4_000 },
      { waitedMs: 8_000, leftMs: leaseMs - 8_000, error },
    ],
    [
      'delay the restart only for a while if there is no quorum',
      { silenceMs: 7_500, isWitnessUp: true },
      { waitedMs: 15_000, leftMs: leaseMs, error },
    ],
  ] as const;
  for (const [title, world, outcome] of cases)
    it(`${title}, before a restart`, async () => expect(await restart(world)).to.deep.equal(outcome));
});

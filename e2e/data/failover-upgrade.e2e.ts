/** A cluster of the previous release with an automatic failover is upgraded under writes, and then loses the database's node. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { leaseMs } from '#libs/leases';
import { earlierVersion, install, ownTree } from '../harness/earlier-version.js';
import { eventually } from '../harness/cluster.js';
import { FailoverCluster, waitMs } from '../harness/failover-cluster.js';

describe('a database with a standby of the previous release', function () {
  this.timeout(900_000);
  const database = new FailoverCluster('e2e-failover-upgrade', 18_548);
  const { cluster } = database;
  const programs = mkdtempSync(join(tmpdir(), 'enxame-programs-'));

  before(async () => {
    install(earlierVersion(), programs);
    cluster.program = join(programs, 'dist/programs/enxame.js');
    await database.start('5s');
  });

  after(async () => {
    await database.end();
    rmSync(programs, { recursive: true, force: true });
  });

  it('runs on and stays protected while its nodes are upgraded one by one', async () => {
    const { Pid: pid } = await database.database();
    install(ownTree, programs);
    for (const node of [1, 5 - database.home, database.home]) {
      const agent = cluster.agentPid(node);
      process.kill(agent, 'SIGTERM');
      await eventually('a new agent', waitMs, () => cluster.agentPid(node) !== agent);
      await database.untilProtected();
    }
    expect((await database.database()).Pid).to.equal(pid);
    const times = database.writer.acknowledged.map(({ atMs }) => atMs);
    const longestMs = times.reduce((most, atMs, at) => Math.max(most, atMs - (times[at - 1] ?? atMs)), 0);
    console.log(`      ${times.length} rows, at most ${longestMs} ms apart`);
  });

  it('then fails over from a node that is cut off', async () => {
    const { acknowledgedMs } = await database.failOver('cut');
    expect(acknowledgedMs, 'how long the old node went on').to.be.below(leaseMs / 2);
  });
});

/** A standby takes over by itself from a node whose agent hangs, and a healthy database is never stopped. */
import { leaseMs } from '#libs/leases';
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { HttpReceiver } from '../harness/alert-receivers.js';
import { enxameMain, eventually, run } from '../harness/cluster.js';
import { FailoverCluster, waitMs } from '../harness/failover-cluster.js';
import { itForRelease } from '../harness/release-only.js';

describe('a database with an automatic failover', function () {
  this.timeout(900_000);
  const database = new FailoverCluster('e2e-auto-failover', 18_550);
  const { cluster } = database;
  let alerts: HttpReceiver;
  const enxame = async (line: string): Promise<string> =>
    (await run(process.execPath, [enxameMain, ...line.split(' ')], { env: cluster.dockerEnvironment() }))
      .stdout;

  before(async () => {
    await database.start('5s');
    // Any of the three managers may lead by then, and only node 1 shares this machine's loopback.
    alerts = await HttpReceiver.start(cluster.addressOf(1));
    await enxame(`alert add ops --webhook ${alerts.url} --after 1h`);
  });

  after(async () => {
    await database.end();
    await alerts?.close();
  });

  it('sends its rounds through a third manager while the standby cannot connect', async () => {
    await database.cutLinkToStandby();
    const folder = (node: number): string => `/var/lib/enxame/${cluster.name}/node-${node}/volumes`;
    const content = randomBytes(8_000_000);
    writeFileSync(`${folder(database.home)}/data/_data/relayed`, content);
    const copies = `${folder(5 - database.home)}/.standbys`;
    await eventually('the file in the copy', waitMs, () =>
      readdirSync(copies, { recursive: true, encoding: 'utf8' }).some(
        (path) => path.endsWith('/relayed') && readFileSync(`${copies}/${path}`).equals(content),
      ),
    );
    database.repair();
    await database.untilProtected();
  });

  it('runs on through another manager while its node cannot connect to the leader', async () => {
    const { Pid: pid } = await database.database();
    const old = await database.cutLinkToLeader();
    await eventually(
      'the third manager to lead',
      waitMs,
      async () => (await cluster.leader([1])) === 6 - old - database.home,
    );
    await eventually('the report', waitMs, async () =>
      (await enxame('status')).includes(`2377/tcp on node-${old} is blocked`),
    );
    await database.untilProtected();
    database.repair();
    await database.untilProtected();
    expect((await database.database()).Pid).to.equal(pid);
  });

  it('outlives its lease without a quorum, because the standby renews it', async () => {
    expect(await enxame('volume ls')).to.match(/ s old, .*automatic$/m);
    const { Pid: pid } = await database.database();
    database.freeze([1, 2, 3].map((node) => cluster.managerPid(node)));
    const untilMs = Date.now() + leaseMs + 1_000;
    await eventually('a row after the lease', waitMs, async () => (await database.nextRow()).atMs > untilMs);
    database.repair();
    await database.untilProtected();
    expect((await database.database()).Pid).to.equal(pid);
  });

  it('acknowledges nothing while its node is cut off, and goes on afterwards', async () => {
    const [{ Pid: pid }, { acknowledged }] = [await database.database(), database.writer];
    database.cutOff(database.home);
    await eventually(
      'two seconds without a row',
      leaseMs / 2,
      () => Date.now() - acknowledged.at(-1)!.atMs > 2_000,
    );
    database.repair();
    await database.untilProtected();
    expect((await database.database()).Pid).to.equal(pid);
  });

  it('is killed on a node whose agent hangs, before it starts on the standby', async () => {
    const old = database.home;
    const onOld = (line: string) => cluster.docker(line.split(' '), { node: old });
    await onOld(
      'run -d --rm --name by-path -v /var/lib/docker/volumes/data/_data:/files enxame/postgres:1 sleep 9999',
    );
    const pid = Number(await onOld('inspect -f {{.State.Pid}} by-path'));
    const { lostRows, reportedSeconds } = await database.failOver('freeze');
    expect(() => process.kill(pid, 0), 'a container that mounts the volume by its path').to.throw('ESRCH');
    expect(lostRows).to.be.above(0);
    // These requests wait in the socket, and then meet the news of the takeover.
    const runs = Promise.allSettled(
      ['data', '/var/lib/docker/volumes/data/_data'].map((source) =>
        onOld(`run --rm --network none -v ${source}:/files enxame/postgres:1 sleep 0`),
      ),
    );
    await sleep(1_000);
    database.repair();
    expect((await runs).map(({ status }) => status)).to.deep.equal(['rejected', 'rejected']);
    await database.untilProtected();
    expect(database.home).to.equal(5 - old);
    await eventually('the diverged volume', waitMs, async () =>
      /^data-diverged-\d{14}$/.test(await cluster.docker(['volume', 'ls', '-q'], { node: old })),
    );
    const kept = await onOld('volume ls -q');
    const elsewhere = cluster.docker(['create', '-v', `${kept}:/files`, 'enxame/postgres:1'], {
      node: 5 - old,
    });
    expect(await elsewhere.catch(String)).to.contain('is not on this node');
    const promoted = () => alerts.notices().filter(({ key }) => key.startsWith('promoted/'));
    await eventually('the alert', waitMs, () => promoted().length > 0);
    expect(promoted()).to.have.length(1);
    expect(promoted()[0]!.message).to.contain(
      `by itself, because that node is down. At most ${reportedSeconds} seconds`,
    );
    await eventually('the report of the kill', waitMs, async () =>
      (await cluster.docker('service ps --no-trunc db'.split(' '))).includes('could not renew its lease'),
    );
    const { body } = await cluster.ask<{ restarts: unknown[] }>(1, 'GET', '/enxame/v1/status');
    expect(body.restarts, 'crashes').to.deep.equal([]);
  });

  it("runs on through its agent's restart, which gets a longer lease", async () => {
    const { Pid: pid } = await database.database();
    const agent = cluster.agentPid(database.home);
    process.kill(agent, 'SIGTERM');
    await eventually('a long lease', waitMs, () => database.leaseLeftMs()! > leaseMs);
    await eventually('a new agent', waitMs, () => cluster.agentPid(database.home) !== agent);
    await cluster.allReachable([1, 2, 3], 3, waitMs);
    await database.nextRow();
    expect((await database.database()).Pid).to.equal(pid);
  });

  itForRelease('runs on while all daemons restart, in the order of an upgrade', async () => {
    await database.makeHomeLead();
    const { Pid: pid } = await database.database();
    for (const node of [1, 5 - database.home, database.home]) {
      const agent = cluster.agentPid(node);
      process.kill(agent, 'SIGTERM');
      await eventually('a new agent', waitMs, () => cluster.agentPid(node) !== agent);
      await database.untilProtected();
    }
    expect((await database.database()).Pid).to.equal(pid);
  });

  it('moves without a loss before its node leaves the cluster, which leaves two managers', async () => {
    await database.untilProtected();
    const old = database.home;
    const docker = (line: string, node = 1) => cluster.docker(line.split(' '), { node });
    const id = await docker('info -f {{.Swarm.NodeID}}', old);
    await docker('swarm leave --force', old);
    await database.nextRow(5 - old);
    expect((await cluster.ask(1, 'GET', '/enxame/v1/volumes/data/promotion')).body)
      .to.include({ from: `node-${old}`, state: 'done' })
      .and.not.have.property('lostSince');
    await eventually('the reason', waitMs, async () =>
      (await enxame('status')).includes('is down: the node has left the cluster'),
    );
    await docker(`node rm ${id}`);
    const [token, manager] = [
      await docker('swarm join-token -q manager'),
      await docker('node inspect -f {{.ManagerStatus.Addr}} self'),
    ];
    await docker(`swarm join --token ${token} ${manager}`, old);
    await database.untilProtected();
    expect(database.home).to.equal(5 - old);
  });

  it('needs no lease once the label is changed', async () => {
    const { Pid: pid } = await database.database();
    await cluster.docker(
      'service update -d --no-resolve-image --label-add enxame.failover=manual db'.split(' '),
    );
    await eventually('no lease', waitMs, () => database.leaseLeftMs() === undefined);
    await database.nextRow();
    expect((await database.database()).Pid).to.equal(pid);
  });

  itForRelease(
    'starts on a copy that a user has chosen only when the silent home has killed it',
    async () => {
      await cluster.docker(
        'service update -d --no-resolve-image --label-add enxame.failover=auto db'.split(' '),
      );
      await database.untilProtected();
      const [old, other] = [database.home, 5 - database.home];
      await cluster.docker(['volume', 'create', 'data'], { node: other });
      const { Pid: pid } = await database.database();
      database.freeze([cluster.agentPid(old)]);
      expect(await enxame(`volume use data --on node-${other} --yes`)).to.contain(`is now node-${other}`);
      await eventually('the wait', waitMs, async () =>
        (await cluster.docker('service ps --no-trunc db'.split(' '))).includes('may still be writing'),
      );
      await eventually('the new container', waitMs, () => database.database(other));
      expect(() => process.kill(pid, 0), 'the old database').to.throw('ESRCH');
      expect(await cluster.docker(['volume', 'ls', '-q'], { node: other })).to.contain('data-standby-');
      database.repair();
      await eventually('no deadline on the old home', waitMs, () => database.leaseLeftMs() === undefined);
    },
  );
});

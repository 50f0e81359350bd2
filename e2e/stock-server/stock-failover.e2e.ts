/**
 * PostgreSQL fails over from a stock server, which has cgroup v2 and loses unsynced data with its power. The three managers
 * are test machines, and one of them has the standby, because each emulated server needs a processor.
 */
import type { Operations } from '#libs/api-client';
import { expect } from 'chai';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../harness/cluster.js';
import { postgresChanges, postgresRoot, RecordingClient } from '../harness/postgres.js';
import { MachineCluster } from '../machines/cluster.js';
import { makePackage } from '../machines/installation.js';
import { StockServer } from './server.js';

const waitMs = 600_000;
const [home, address] = ['stock', '10.0.1.21'];

describe('a database with an automatic failover on a stock server', function () {
  this.timeout(1_800_000);
  this.slow(0);
  this.bail(true);
  const cluster = MachineCluster.ofThisRun('stock');
  const manager = cluster.machine(1);
  let server: StockServer;
  /** The pause leaves the emulated server time for its other work. */
  const client = new RecordingClient(manager.address, (program, ...args) =>
    sleep(500).then(() => cluster.segment.fromClient(program, ...args)),
  );
  const reported = new Set<number>();

  const ask = async <Answer>(path: string): Promise<Answer> =>
    JSON.parse(await manager.sh(`curl -sSf --unix-socket /var/run/docker.sock http://d/enxame/v1/${path}`));
  const promotion = () => ask<Operations['getVolumePromotion']['response']>('volumes/data/promotion');
  const newlyLost = async (): Promise<number[]> =>
    (await eventually('the rows', waitMs, () => client.lost())).filter((id) => !reported.has(id));

  async function nextRow(): Promise<void> {
    const known = client.acknowledged;
    await eventually('a new row', waitMs, () => client.acknowledged > known);
  }

  /** Waits until a copy with new rows would take over by itself, and the home has rows that this copy lacks. Returns the home. */
  async function untilProtected(): Promise<string> {
    await nextRow();
    const sinceMs = Date.now();
    const node = await eventually('an automatic standby', waitMs, async () => {
      const [state] = (await ask<Operations['listVolumeStandbys']['response']>('volume-standbys')).standbys;
      if (!state?.isAutomatic || Date.parse(state.copiedAt!) < sinceMs)
        throw new Error(JSON.stringify(state));
      return state.home;
    });
    await nextRow();
    return node;
  }

  async function moveToServer(): Promise<void> {
    if ((await untilProtected()) === home) return;
    expect(await manager.sh('enxame volume promote data --yes', waitMs)).to.contain('Nothing was lost');
    expect([await untilProtected(), await newlyLost()]).to.deep.equal([home, []]);
  }

  /** `check` runs when the standby has been promoted, which is before its database accepts connections. */
  async function expectFailover(check?: () => Promise<void>): Promise<void> {
    const { lostSince, lostSeconds } = await eventually('the failover', waitMs, async () => {
      const latest = await promotion();
      return latest.from === home && latest.state === 'done' && latest;
    });
    await check?.();
    await nextRow();
    const [sinceMs, lost] = [Date.parse(lostSince!), await newlyLost()];
    // The report is rounded up, so its last second may already have rows from the new home.
    const untilMs = sinceMs + (lostSeconds! - 1) * 1_000;
    const before = [...client.times].flatMap(([id, atMs]) =>
      atMs <= untilMs && !reported.has(id) ? id : [],
    );
    expect(lost, 'the rows are an unbroken prefix').to.deep.equal(before.slice(before.length - lost.length));
    for (const id of lost) {
      expect(client.times.get(id), 'the time of a lost row').to.be.at.least(sinceMs);
      reported.add(id);
    }
    console.log(
      `      ${lost.length} of ${before.length} rows are lost, and at most ${lostSeconds} s are reported`,
    );
  }

  const untilDiverged = (count: number): Promise<unknown> =>
    eventually('the diverged volume, and no container', waitMs, async () => {
      const said = await server.sh('docker volume ls -q; docker ps -q');
      return (
        said.split('\n').filter((line) => /^data-diverged-\d{14}$/.test(line)).length === count &&
        !/^\w{12}$/m.test(said)
      );
    });

  before(async () => {
    server = new StockServer();
    const [packageFile] = await Promise.all([
      makePackage(),
      server.start('13', { hasSecondCard: true }),
      cluster.boot(3).then(() => cluster.form()),
    ]);
    await server.plugIn(cluster.segment, address);
    await server.upload(packageFile);
    await server.sh(`test "$(stat -fc %T /sys/fs/cgroup)" = cgroup2fs
      DEBIAN_FRONTEND=noninteractive apt-get -qy install ./${basename(packageFile)} 2>&1`);
    const token = await manager.sh('docker swarm join-token -q worker');
    const { code, stderr } = await server.trySh(
      `docker swarm join --advertise-addr ${address} --token ${token} ${manager.address}:2377`,
    );
    if (code !== 0) expect(stderr).to.contain('continue in the background');
    await manager.until('test "$(docker node ls | grep -c Ready)" = 4', waitMs);
    manager.write('/root/image.tar', postgresRoot());
    // The database is created on the faster machine. Emulation makes the pauses long, and with them the interval.
    await manager.sh(`set -e; docker import ${postgresChanges} /root/image.tar enxame/postgres:1
      docker node update --label-add db=yes machine-3
      docker service create -d --no-resolve-image --name db --constraint node.labels.db==yes -p 5432:5432 \\
        --mount src=data,dst=/data --stop-grace-period 1m -l enxame.standby=20s -l enxame.backup.max-pause=1m \\
        -l enxame.failover=auto -l enxame.failover.max-loss=1h enxame/postgres:1`);
    client.start();
    await nextRow();
    // The power cut is not meant to test the installation.
    await server.sh('sync');
    await manager.sh(`docker node update --label-add db=yes ${home}`);
  });

  beforeEach(moveToServer);

  afterEach(async function () {
    if (this.currentTest?.state !== 'failed') return;
    console.log(
      (await manager.trySh('enxame status; enxame events; docker service ps --no-trunc db')).stdout,
    );
    console.log((await server.trySh('journalctl -u enxame -n 40 --no-pager', 60_000)).stdout);
  });

  after(async () => {
    await client.stop();
    await server.stop();
    await cluster.end();
  });

  it('goes on after a power cut, and keeps the old data aside', async () => {
    await server.cutPower();
    await expectFailover();
    await server.powerOn();
    await untilDiverged(1);
  });

  for (const [command, state] of [
    ['restart', 'is still starting'],
    ['stop', 'is stopped'],
  ])
    it(`loses no row in an announced reboot, even while the daemon ${state}`, async () => {
      await server.sh(`systemctl ${command} enxame`);
      await server.reboot();
      expect([await untilProtected(), await newlyLost()]).to.deep.equal(['machine-3', []]);
      expect(await promotion())
        .to.include({ from: home, state: 'done' })
        .and.not.have.property('lostSince');
    });

  it('is killed while the whole daemon is frozen, before the standby takes over', async () => {
    await server.sh('pgrep postgres; systemctl freeze enxame');
    await expectFailover(async () => {
      expect(await server.sh('ps -C postgres -o stat= | grep -v Z || true'), 'live processes').to.equal('');
    });
    await server.sh('systemctl thaw enxame');
    await untilDiverged(2);
  });
});

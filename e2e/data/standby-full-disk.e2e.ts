/** A home whose disk has no byte left keeps its standby up to date, and hands its volumes over. One whose disk has failed is lost. */
import { expect } from 'chai';
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { readFileSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { enxameMain, eventually, run } from '../harness/cluster.js';
import { FailoverCluster, waitMs } from '../harness/failover-cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { RecordingClient } from '../harness/postgres.js';

describe('a database whose disk is full', function () {
  this.timeout(900_000);
  const port = 18_553;
  const database = new FailoverCluster('e2e-standby-full', port);
  const { cluster } = database;
  // `enxame dev up` unmounts whatever is inside its own directory.
  const diskOf = (node: number): string => `${cluster.stateDir}-disk-${node}`;
  const filler = (node: number, name: string): string => join(diskOf(node), `filler-${name}`);

  let hog: ChildProcess | undefined;

  function fill(node: number, name: string): void {
    spawnSync('dd', ['if=/dev/zero', `of=${filler(node, name)}`, 'bs=4k', 'count=153600']);
    expect(statfsSync(diskOf(node)).bavail).to.be.below(16);
  }

  before(() =>
    database.start('5s', () => {
      const script =
        'mkdir -p "$1"; mkfs.ext4 -qF -m0 "$1/image" 600M; mount -o loop "$1/image" "$1"; cp -a "$2/." "$1"; rm -r "$2"; ln -s "$1" "$2"';
      for (const node of [2, 3])
        execFileSync('sh', ['-ec', script, 'sh', diskOf(node), join(cluster.stateDir, `node-${node}`)]);
    }),
  );

  after(async () => {
    hog?.kill();
    await database.end();
    for (const disk of [2, 3].map(diskOf))
      spawnSync('sh', ['-c', 'umount -l "$1"; rm -f "$1/image"; rmdir "$1"', 'sh', disk]);
  });

  it("runs on through its daemon's restart, and moves with every row", async () => {
    const { home, writer } = database;
    const [{ Pid: pid }, agent] = [await database.database(), cluster.agentPid(home)];
    // As after an upgrade, the manager's configuration must be written again.
    rmSync(join(diskOf(home), 'manager.json'));
    fill(home, 'first');
    process.kill(agent, 'SIGTERM');
    await eventually('a new agent', waitMs, () => cluster.agentPid(home) !== agent);
    fill(home, 'second');
    // Whatever has filled the disk also takes any space that comes free.
    const script = 'while :; do head -c 600M /dev/zero >> "$1"; sleep 0.02; done';
    hog = spawn('sh', ['-c', script, 'sh', filler(home, 'second')], { stdio: 'ignore' });
    const restartedAtMs = Date.now();
    await eventually('a copy from after the restart', 80_000, async () => {
      type List = { standbys: { copiedAt: string }[] };
      const [state] = (await cluster.ask<List>(1, 'GET', '/enxame/v1/volume-standbys')).body.standbys;
      if (Date.parse(state!.copiedAt) < restartedAtMs) throw new Error(JSON.stringify(state));
      return true;
    });
    expect((await database.database()).Pid).to.equal(pid);

    const { code, stderr } = await run(process.execPath, [enxameMain, 'volume', 'promote', 'data', '--yes'], {
      env: cluster.dockerEnvironment(),
      timeoutMs: waitMs,
    });
    expect(code, stderr).to.equal(0);
    await database.nextRow(5 - home);
    const acknowledged = writer.acknowledged.map(({ id }) => id);
    const reader = new RecordingClient(`${cluster.addressOf(5 - home)} port=${port}`, (program, ...args) =>
      run(program, args),
    );
    expect((await reader.query('select id from rows')).split('\n').map(Number)).to.include.members(
      acknowledged,
    );

    hog.kill();
    for (const name of ['second', 'first']) rmSync(filler(home, name));
    await database.untilProtected();
  });

  for (const [fault, command, isLossy] of [
    [
      'turns read-only',
      '(timeout 3 sh -c "while echo row; do :; done" > wal/busy 2>&1 &); sleep 0.1; mount -o remount,errors=remount-ro,abort wal',
      false,
    ],
    // EXT4_IOC_SHUTDOWN makes every access fail with EIO.
    ['fails', `perl -e 'open F, "wal"; ioctl F, 0x8004587d, $_ = pack "I", 2 or die'`, true],
  ] as const)
    it(`leaves a node that stays up when a disk in its volume ${fault}`, async () => {
      const { home } = database;
      const dataOf = (node: number): string => join(diskOf(node), 'volumes/data/_data');
      const image = filler(home, 'wal');
      const sh = (script: string) =>
        execFileSync('nsenter', ['-m', `-t${cluster.agentPid(home)}`, 'sh', '-ec', script]);
      sh(
        `cd ${dataOf(home)}; mkdir -p wal; mkfs.ext4 -qF ${image} 8M; mount -o loop ${image} wal; echo ${fault} > wal/log`,
      );
      try {
        for (let round = 0; round < 2; round++) await database.untilProtected();
        sh(`cd ${dataOf(home)}; ${command}`);
        await database.nextRow(5 - home);
        expect(await cluster.docker(['node', 'ls'])).to.not.include('Down');
        expect(readFileSync(join(dataOf(5 - home), 'wal/log'), 'utf8')).to.equal(`${fault}\n`);
        const { body } = await cluster.ask<object>(1, 'GET', '/enxame/v1/volumes/data/promotion');
        expect('lostSince' in body).to.equal(isLossy);
      } finally {
        sh(`umount -l ${image}; rm ${image}`);
      }
      await database.untilProtected();
    });

  it('fails over when its disk fails', async () => {
    const { home } = database;
    const site =
      'service create -d --no-resolve-image --replicas 0 -l enxame.http=shop.localhost enxame/postgres:1';
    await cluster.docker(site.split(' '));
    const health = (status: number) =>
      new GatewayClient(cluster).until('http://shop.localhost/.well-known/enxame/health', status, {
        node: home,
      });
    await health(200);
    execFileSync('mount', ['-o', 'remount,errors=remount-ro,abort', diskOf(home)]);
    await database.nextRow(5 - home);
    const { body } = await cluster.ask<{ Swarm: { Error: string } }>(home, 'GET', '/info');
    expect(body.Swarm.Error).to.contain('has failed or is read-only');
    await health(503);
  });
});

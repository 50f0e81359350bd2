/** The only manager of a locked cluster is lost, and its worker survives. The restore comes from SFTP, and is killed halfway. */
import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { startSftp, type TestTarget } from '../harness/backup-targets.js';
import { busyboxArchive } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';

describe('a cluster that loses its only manager', function () {
  this.timeout(600_000);
  const cluster = new TestCluster('e2e-manager-loss', 1);
  let sftp: TestTarget;

  async function enxame(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await run(process.execPath, [enxameMain, ...args], {
      env: cluster.dockerEnvironment(),
      timeoutMs: 400_000,
    });
    expect(code, stdout + stderr).to.equal(0);
    return stdout;
  }
  async function inService(node: number, script: string): Promise<string> {
    const [task] = await cluster.allRunning(`on-${node}`, 1, 60_000);
    return cluster.docker(['exec', task!.Status.ContainerStatus!.ContainerID, 'sh', '-c', script], { node });
  }

  before(async () => {
    await cluster.up();
    sftp = await startSftp(cluster);
  });
  after(async () => {
    await sftp?.stop();
    await cluster.end();
  });

  it("restores the manager's volume, and keeps the worker's newer data", async () => {
    const [archive, keyFile, record] = ['busybox.tar', 'recovery.key', 'cluster.json'].map(
      (name) => `${cluster.stateDir}/${name}`,
    ) as [string, string, string];
    writeFileSync(archive, await busyboxArchive());
    await cluster.docker(['load', '-q', '-i', archive]);
    await cluster.docker(['swarm', 'update', '--autolock']);
    await enxame('token', 'create', 'old', '--role', 'admin');
    writeFileSync(
      keyFile,
      await enxame('backup', 'target', 'set', sftp.address, '--credentials', sftp.credentialsFile),
    );
    for (const node of [1, 2]) {
      const place = `--name on-${node} --constraint node.hostname==node-${node} --mount source=data-${node},target=/data`;
      await cluster.docker(
        `service create -d --no-resolve-image --stop-signal KILL -l enxame.volumes=pinned ${place} enxame/busybox:1 sleep 1d`.split(
          ' ',
        ),
      );
      await inService(node, 'echo before > /data/file');
      await enxame('volume', 'backup', `data-${node}`);
      await inService(node, 'echo after > /data/file');
    }
    await cluster.down();
    rmSync(`${cluster.stateDir}/node-1`, { recursive: true });
    writeFileSync(
      record,
      JSON.stringify({ ...(JSON.parse(readFileSync(record, 'utf8')) as object), bare: true }),
    );
    await cluster.start(['--bare']);

    const restore = [
      'restore',
      '--from',
      sftp.address,
      '--credentials',
      sftp.credentialsFile,
      '--key-file',
      keyFile,
      '--revoke-tokens',
    ];
    expect(await enxame(...restore, '--drill')).to.contain('Services: on-');
    const first = spawn(process.execPath, [enxameMain, ...restore], {
      env: { ...process.env, ...cluster.dockerEnvironment() },
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    createInterface(first.stdout).on(
      'line',
      (line) => line.startsWith('Restoring image') && first.kill('SIGKILL'),
    );
    expect(await once(first, 'exit')).to.deep.equal([null, 'SIGKILL']);
    expect((await cluster.ask(1, 'POST', '/enxame/v1/backup-target/backup')).status).to.equal(409);
    expect(await enxame(...restore))
      .to.contain('keep their tasks and volumes: node-2')
      .and.contain('Revoked these API tokens: old');
    expect([await inService(1, 'cat /data/file'), await inService(2, 'cat /data/file')]).to.deep.equal([
      'before',
      'after',
    ]);
    expect((await cluster.ask(1, 'GET', '/enxame/v1/tokens')).body).to.deep.equal({ items: [] });
  });

  it('backs up its state by itself after a change', async () => {
    await enxame('backup', 'now');
    const sinceMs = Date.now();
    await cluster.docker(['secret', 'create', 'later', '-'], { input: 'text' });
    await eventually('a newer backup', 180_000, async () => {
      const { body } = await cluster.ask<{ target: { lastBackupAt: string } }>(
        1,
        'GET',
        '/enxame/v1/backup-target',
      );
      return Date.parse(body.target.lastBackupAt) > sinceMs;
    });
  });
});

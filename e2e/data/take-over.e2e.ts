/** A backup replaces a cluster that still runs, and work goes on. The target is S3 with a private CA. The steps build on each other. */
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { connect, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createServer, type Server } from 'node:tls';
import { HttpReceiver } from '../harness/alert-receivers.js';
import { startS3, type TestTarget } from '../harness/backup-targets.js';
import { busyboxArchive } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';
import { ProjectDirectory } from '../harness/project-directory.js';

const compose = `name: app
x-common: &common {image: 'enxame/busybox:1', command: sleep 1d, stop_signal: KILL}
services:
  files:
    <<: *common
    volumes: [files:/data]
    deploy: {labels: {enxame.backup: '@yearly'}, placement: {constraints: [node.role==manager]}}
  db:
    <<: *common
    volumes: [db:/data]
    deploy:
      labels: {enxame.backup: '@yearly', enxame.backup.command: cat /data/rows}
      placement: {constraints: [node.role==manager]}
volumes: {files: {}, db: {}}
`;

describe('a restore that takes over a running cluster', function () {
  this.timeout(600_000);
  const cluster = new TestCluster('e2e-take-over', 2);
  let project: ProjectDirectory;
  let s3: TestTarget;
  let https: Server;
  let receiver: HttpReceiver;
  let target: string;
  let summary: string;
  let node = 1;

  const file = (name: string): string => join(project.path, name);
  const tryShell = (script: string): Promise<CommandResult> =>
    run(
      'sh',
      ['-ec', `enxame() { ${process.execPath} ${enxameMain} "$@"; }; cd ${project.path}; ${script}`],
      {
        env: { ...cluster.dockerEnvironment(node), SSL_CERT_FILE: file('trusted.pem') },
        timeoutMs: 400_000,
      },
    );
  async function shell(script: string, expectedCode = 0): Promise<string> {
    const { code, stdout, stderr } = await tryShell(script);
    expect(code, stdout + stderr).to.equal(expectedCode);
    return stdout + stderr;
  }

  before(async () => {
    project = new ProjectDirectory(cluster.dockerEnvironment());
    project.write({ 'compose.yaml': compose, 'trusted.pem': '' });
    writeFileSync(file('busybox.tar'), await busyboxArchive());
    // The nodes inherit this.
    process.env.SSL_CERT_FILE = file('trusted.pem');
    await cluster.up();
    const host = cluster.addressOf(1);
    [s3, receiver] = await Promise.all([startS3(cluster), HttpReceiver.start(host)]);
    const request = `req -x509 -newkey ed25519 -nodes -keyout key.pem -out ca.pem -subj /CN=s3 -addext subjectAltName=IP:${host}`;
    execFileSync('openssl', request.split(' '), { cwd: project.path, stdio: 'ignore' });
    const port = Number(new URL(s3.address.slice(3)).port);
    https = createServer(
      { key: readFileSync(file('key.pem')), cert: readFileSync(file('ca.pem')) },
      (socket) => pipeline(socket, connect(port, host), socket, () => undefined),
    );
    await once(https.listen(0, host), 'listening');
    target = `s3:https://${host}:${(https.address() as AddressInfo).port}/backups --credentials ${s3.credentialsFile}`;
    await cluster.docker(['swarm', 'leave'], { node: 3 });
    await shell(`docker node rm -f node-3; docker load -qi busybox.tar; enxame deploy --yes
      enxame alert add ops --webhook ${receiver.url}
      for name in files db; do echo first | enxame exec app_$name tee /data/rows; done`);
  });
  after(async () => {
    delete process.env.SSL_CERT_FILE;
    https?.close();
    await Promise.all([s3?.stop(), receiver?.close()]);
    await cluster.end();
    project.remove();
  });

  it('says how to trust a private CA, and needs no restart', async () => {
    expect(await shell(`enxame backup target set ${target}`, 1)).to.contain('update-ca-certificates');
    renameSync(file('ca.pem'), file('trusted.pem'));
    await shell(`enxame backup target set ${target}`);
  });

  it('prints the key when the target is removed, and attaches with it again', async () => {
    const key = await shell('enxame backup key');
    expect(await shell('enxame backup key app_db', 1)).to.contain('volumes/VOLUME');
    const removed = await shell('enxame backup target rm');
    expect(removed).to.contain(key);
    writeFileSync(file('key'), Buffer.from(`\uFEFF${removed}`, 'utf16le').swap16());
    expect(await shell(`enxame backup target set ${target}`, 1)).to.contain('--key-file');
    await shell(`enxame backup target set ${target} --key-file key`);
  });

  it('uploads volumes in a cgroup with a low weight', async () => {
    const path = `enxame/${cluster.name}/node-1/backups`;
    const read = `cat /sys/fs/cgroup/cpu/${path}/$1 2>/dev/null || cat /sys/fs/cgroup/${path}/$2 2>/dev/null`;
    expect(
      await shell(`show() { ${read}; }
        (enxame volume backup app_files; enxame volume backup app_db) &
        until show cgroup.procs cgroup.procs | grep -q .; do kill -0 $!; sleep 0.1; done
        wait $!; show cpu.shares cpu.weight`),
    ).to.match(/\n102?\n$/);
  });

  it('restores files and a dump, and gets the worker once the old manager has left', async () => {
    node = 3;
    summary = await shell(`enxame restore --from ${target} --key-file key --take-over`, 1);
    expect(summary).to.contain('volume app_files (').and.contain("app_db is a command's output");
    await cluster.docker(['swarm', 'leave', '--force']);
    await eventually(
      'the worker',
      60_000,
      async () =>
        (await cluster.docker(['node', 'ls', '--format', '{{.Hostname}} {{.Status}}'], { node })) ===
        'node-2 Ready\nnode-3 Ready',
    );
  });

  it('loads the dump with the suggested commands, deploys and backs up again', async () => {
    const [, forget, load = ''] = /"(enxame volume forget .*)".*: (enxame exec .*)/.exec(summary) ?? [];
    // The restore is not complete while the database is empty.
    expect(await shell(`${forget}; enxame restore --from ${target} --key-file key`, 1)).to.include(
      'Volume app_db was started empty',
    );
    await shell(load.replace('CLIENT', 'tee /data/rows'));
    project.write({ 'compose.yaml': compose.replace('1d', '2d') });
    await shell('enxame deploy --yes; enxame volume backup app_files');
    expect(
      await shell('for name in files db; do enxame exec app_$name cat /data/rows </dev/null; done'),
    ).to.equal('first\nfirst\n');
  });

  it('warns if the volume is backed up but the state is not, and still reaches the alert destination', async () => {
    const restic = join(import.meta.dirname, '../../../build/tools/bin/restic');
    await shell(`set -a; . ${s3.credentialsFile}; RESTIC_PASSWORD=$(enxame backup key cluster); echo other > password
      ${restic} --no-cache -r ${target.split(' ')[0]}/cluster --retry-lock 1m key passwd --new-password-file password
      docker secret create later password`);
    expect(await shell('enxame volume backup app_files')).to.match(/state failed.*wrong recovery key/);
    await shell('enxame alert test ops');
    expect(receiver.notices().find(({ type }) => type === 'test')?.manager).to.equal('node-3');
  });
});

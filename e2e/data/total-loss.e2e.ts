/** The tutorial's shop loses all three nodes, and comes back from S3 with the recovery key. The steps build on each other. */
import { expect } from 'chai';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startS3, type TestTarget } from '../harness/backup-targets.js';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';
import { copyExample, importExampleImages } from '../harness/example-images.js';
import { GatewayClient } from '../harness/gateway.js';
import { ProjectDirectory } from '../harness/project-directory.js';

describe('a cluster that loses every node', function () {
  this.timeout(600_000);
  this.bail(true);
  const cluster = new TestCluster('e2e-total-loss', 0, 3);
  const gateway = new GatewayClient(cluster);
  const url = 'https://shop.localhost/';
  /** The new machine has another name and address than the manager that made the backup. */
  const node = 2;
  let project: ProjectDirectory;
  let s3: TestTarget;
  let ca: string;
  let finished: string[];

  const tryEnxame = (...args: string[]): Promise<CommandResult> =>
    run(process.execPath, [enxameMain, ...args], {
      env: cluster.dockerEnvironment(node),
      timeoutMs: 500_000,
    });
  async function enxame(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await tryEnxame(...args);
    expect(code, stdout + stderr).to.equal(0);
    return stdout;
  }
  const restore = (keyFile = 'recovery.key'): string[] => [
    'restore',
    '--from',
    s3.address,
    '--credentials',
    s3.credentialsFile,
    '--key-file',
    join(project.path, keyFile),
  ];
  const docker = (line: string, on = node): Promise<string> => cluster.docker(line.split(' '), { node: on });
  const jobTasks = async (): Promise<string[]> =>
    [...(await cluster.tasks('shop_migrate', node)), ...(await cluster.tasks('once', node))]
      .map(({ ID, NodeID, Status }) => `${ID} ${Status.State} on ${NodeID}`)
      .sort();
  const order = async (): Promise<void> =>
    void expect((await gateway.send(`${url}orders`, { node, ca, method: 'POST' })).status).to.equal(201);
  const orders = async (on = node): Promise<number> =>
    (JSON.parse((await gateway.until(url, 200, { node: on, ca })).body) as { orders: number }).orders;

  before(async () => {
    project = new ProjectDirectory(cluster.dockerEnvironment());
    copyExample(project.path);
    project.write({ '.env': 'DB_PASSWORD=correct-horse\n' });
    await cluster.up();
    [s3] = await Promise.all([startS3(cluster), importExampleImages(cluster)]);
  });
  after(async () => {
    project.remove();
    await s3?.stop();
    await cluster.end();
  });

  it('backs up a project that was deployed after the target was set', async () => {
    project.write({
      'recovery.key': await enxame(
        'backup',
        'target',
        'set',
        s3.address,
        '--credentials',
        s3.credentialsFile,
        '--quiet',
      ),
    });
    await project.deploy('--yes');
    await docker(
      'service create -d --name cache --no-resolve-image --mount source=cache,target=/data nginx:1.28-alpine',
    );
    // One of its tasks is on the node whose ID the new machine takes.
    await docker(
      'service create -q --name once --no-resolve-image --mode global-job --entrypoint sh nginx:1.28-alpine -c :',
    );
    await enxame('token', 'create', 'ci', '--role', 'admin');
    ca = (await cluster.ask<{ certificate: string }>(1, 'GET', '/enxame/v1/gateway/ca')).body.certificate;
    expect(await orders()).to.equal(0);
    await order();
    finished = await jobTasks();
    await enxame('volume', 'backup', 'shop_db');
    const shown = await enxame('backup', 'target', 'show');
    expect(shown, shown)
      .to.match(/Cluster state: +backed up .* ago/)
      .and.not.contain('error');
  });

  it('writes a backup file through the Docker context, which contains its own schedule', async () => {
    const [file = ''] = (await enxame('backup', '--to', join(project.path, 'files'), '--daily')).split(':');
    expect(readFileSync(file, 'utf8')).to.contain('"daily":true');
  });

  it('refuses to restore while the original runs', async () => {
    const config = JSON.parse(readFileSync(`${cluster.stateDir}/node-1/config.json`, 'utf8')) as object;
    project.write({
      'copy/config.json': JSON.stringify({ ...config, apiSocket: join(project.path, 'absent.sock') }),
    });
    expect((await tryEnxame(...restore(), '--state-dir', join(project.path, 'copy'))).stderr).to.contain(
      'the original cluster is still running',
    );
  });

  it('loses all disks, and refuses a wrong key', async () => {
    await cluster.down();
    for (const each of gateway.nodes) rmSync(`${cluster.stateDir}/node-${each}`, { recursive: true });
    // The record keeps the cluster's network, on which the S3 server listens.
    const record = `${cluster.stateDir}/cluster.json`;
    writeFileSync(
      record,
      JSON.stringify({ ...(JSON.parse(readFileSync(record, 'utf8')) as object), bare: true }),
    );
    await cluster.start(['--bare']);
    project.write({ 'wrong.key': `enxame-recovery-${'0'.repeat(48)}` });
    expect((await tryEnxame(...restore('wrong.key'))).stderr).to.match(
      /^[^\n]*wrong recovery key for s3:[^\n]*\n$/,
    );
  });

  it('gets the shop back with one command, and holds a service whose volume has no backup', async () => {
    const { code, stdout, stderr } = await tryEnxame(...restore());
    expect(stdout, stdout + stderr)
      .to.match(/7 services, 1 secret, 1 config, 2 certificates, 6 images +from .* ago/)
      .and.match(/volume shop_db \(.* MB\) +from .* ago/)
      .and.match(/valid again.*: ci \(admin\)/)
      .and.match(/Problems:\n {2}Volume cache was not restored: .*no backup.*enxame volume forget cache\n$/);
    expect(code).to.equal(1);
    expect(await orders()).to.equal(1);
    expect(await jobTasks()).to.deep.equal(finished);
    const [held, ...others] = await cluster.tasks('cache', node);
    expect([held?.Status.State, others]).to.deep.equal(['pending', []]);
    expect(held?.Status.Err).to.contain('volume cache has not been restored yet');
  });

  it('finishes after the suggested commands, without restoring anything twice', async () => {
    await order();
    await enxame('volume', 'forget', 'cache');
    await enxame('token', 'rm', 'ci');
    expect(await enxame(...restore()))
      .to.contain('Continuing')
      .and.not.contain('Problems');
    expect(await orders()).to.equal(2);
  });

  it('takes a new node under an old name, and backs up again', async () => {
    await docker(
      `swarm join --token ${await docker('swarm join-token -q worker')} ${cluster.addressOf(node)}:2377`,
      3,
    );
    await eventually(
      'two nodes',
      30_000,
      async () => (await docker('node ls --format {{.Hostname}}')) === 'node-2\nnode-3',
    );
    expect(await orders(3)).to.equal(2);
    await enxame('backup', 'now');
  });
});

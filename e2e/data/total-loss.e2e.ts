/** The tutorial's shop loses all three nodes, and comes back from S3 with the recovery key. The steps build on each other. */
import { expect } from 'chai';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { restrictS3, s3Policies, startS3, type TestTarget } from '../harness/backup-targets.js';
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
  let appendOnly: TestTarget | undefined;
  let ca: string;
  let finished: string[];

  const tryEnxameOn = (on: number, ...args: string[]): Promise<CommandResult> =>
    run(process.execPath, [enxameMain, ...args], { env: cluster.dockerEnvironment(on), timeoutMs: 500_000 });
  const tryEnxame = (...args: string[]): Promise<CommandResult> => tryEnxameOn(node, ...args);
  async function enxame(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await tryEnxame(...args);
    expect(code, stdout + stderr).to.equal(0);
    return stdout;
  }
  const restore = (keyFile = 'recovery.key', { address } = s3): string[] => [
    'restore',
    '--from',
    address,
    '--credentials',
    s3.credentialsFile,
    '--key-file',
    join(project.path, keyFile),
    '--keep-tokens',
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
  /** The S3 server is outside the restored cluster. */
  async function connectOutside(on: number): Promise<string> {
    const { hostname, port } = new URL(s3.address.slice('s3:'.length));
    const script = `net.connect(${port}, '${hostname}', () => process.exit(console.log('connected'))).on('error', ({ code }) => console.log(code))`;
    const id = await eventually(
      'the task',
      120_000,
      async () => (await docker('ps -q --filter name=scratch', on)) || undefined,
    );
    return cluster.docker(['exec', id, 'node', '-e', script], { node: on });
  }

  before(async () => {
    project = new ProjectDirectory(cluster.dockerEnvironment());
    copyExample(project.path);
    project.write({ '.env': 'DB_PASSWORD=correct-horse\n' });
    await cluster.up();
    [s3] = await Promise.all([startS3(cluster), importExampleImages(cluster)]);
  });
  after(async () => {
    project.remove();
    await appendOnly?.stop();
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
    await docker(
      'service create -d --name scratch --no-resolve-image -l enxame.backup=off --stop-grace-period 0s --mount source=scratch,target=/data node:22-alpine node -e setInterval(Date,1e6)',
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

  it('rehearses with read-only credentials, without a write to the target or a connection to the outside', async () => {
    const readOnly = await restrictS3(s3, s3Policies.readOnly);
    try {
      const { stdout, stderr } = await tryEnxameOn(3, ...restore(undefined, readOnly), '--rehearse');
      expect(stdout, stdout + stderr)
        .to.contain('This is a rehearsal')
        .and.contain('volume shop_db (');
      expect(await orders(3)).to.equal(1);
      expect(await connectOutside(3)).to.equal('ENETUNREACH');
      await docker('service rm scratch cache', 3);
      for (const words of ['backup now', 'volume backup shop_db'])
        expect((await tryEnxameOn(3, ...words.split(' '))).stderr).to.contain('this cluster is a rehearsal');
      await docker('swarm leave --force', 3);
      expect(readOnly.denied).to.deep.equal([]);
    } finally {
      await readOnly.stop();
    }
  });

  it('gets the shop back with one command, and holds a service whose volume has no backup', async () => {
    // These files stand for what a rehearsal has left on the machine.
    const pathOf = (volume: string): Promise<string> => docker(`volume inspect -f {{.Mountpoint}} ${volume}`);
    for (const volume of ['scratch', 'cache'])
      writeFileSync(join(await pathOf(await docker(`volume create ${volume}`)), 'leftover'), volume);
    const { code, stdout, stderr } = await tryEnxame(...restore());
    expect(stdout, stdout + stderr)
      .to.match(/8 services, 1 secret, 1 config, 2 certificates, 7 images +from .* ago/)
      .and.match(/volume shop_db \(.* MB\) +from .* ago/)
      .and.contain('Volume scratch starts empty')
      .and.match(/valid again.*: ci \(admin\)/)
      .and.match(/Problems:\n {2}Volume cache was not restored: .*no backup.*enxame volume forget cache\n$/);
    expect(code).to.equal(1);
    expect(await orders()).to.equal(1);
    expect(await connectOutside(node)).to.equal('connected');
    expect(readdirSync(await pathOf('scratch'))).to.deep.equal([]);
    const kept = /--undo --to (scratch-replaced-\d+)/.exec(stdout)![1]!;
    expect(readdirSync(await pathOf(kept))).to.deep.equal(['leftover']);
    expect(await docker('volume ls -q --filter name=^cache')).to.match(/^cache-replaced-\d+$/);
    expect(await jobTasks()).to.deep.equal(finished);
    const [held, ...others] = await cluster.tasks('cache', node);
    expect([held?.Status.State, others]).to.deep.equal(['pending', []]);
    expect(held?.Status.Err).to.contain('volume cache has not been restored yet');
  });

  it('finishes after the suggested commands, without restoring anything twice', async () => {
    await order();
    await enxame('volume', 'forget', 'cache');
    await enxame('token', 'rm', 'ci');
    // The user may rerun the restore with other credentials, or another address for the bucket.
    appendOnly = await restrictS3(s3, s3Policies.appendOnly);
    expect(await enxame(...restore(undefined, appendOnly)))
      .to.contain('Continuing')
      .and.contain('volume shop_db (')
      .and.contain('Volume cache was not restored from a backup')
      .and.match(/have run for their monitor time .*shop_db/)
      .and.not.contain('Problems');
    expect(await enxame('backup', 'target', 'show'))
      .to.contain(appendOnly.address)
      .and.match(/Access: +append-only/);
    expect(await orders()).to.equal(2);
  });

  it('accepts a new node under an old name, and backs up again', async () => {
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

  it('starts its own lines of backups, so that the next restore must be told which line to use', async () => {
    const { code, stderr } = await tryEnxame('volume', 'backup', 'shop_db');
    expect([code, stderr]).to.deep.equal([0, '']);
    const lines = async (...volume: string[]) =>
      (
        JSON.parse(await enxame('backup', 'lines', ...volume, '--json')) as {
          lines: { id: string; isCurrent: boolean }[];
        }
      ).lines;
    const [states, volumes] = [await lines(), await lines('shop_db')];
    for (const each of [states, volumes])
      expect(each.map(({ isCurrent }) => isCurrent)).to.deep.equal([false, true]);
    expect((await tryEnxame(...restore(), '--drill')).stderr).to.contain('Choose one with --line');
    expect(await enxame(...restore(), '--drill', '--line', states[0]!.id))
      .to.contain('Volume shop_db is whole')
      .and.match(/Not tested:\n {2}Volume cache has no backup/);

    await enxame('backup', 'target', 'set', s3.address, '--credentials', s3.credentialsFile);
    // A new target makes a backup due, and nothing is removed while one runs.
    await enxame('volume', 'backup', 'shop_db');
    const remove = (index: number) =>
      tryEnxame('backup', 'rm', '--yes', '--volume', 'shop_db', volumes[index]!.id);
    expect((await remove(1)).stderr).to.contain('current line');
    expect((await remove(0)).stdout).to.contain('Deleted');
    expect((await lines('shop_db')).map(({ id }) => id)).to.deep.equal([volumes[1]!.id]);
    expect(await enxame('backup', 'check', 'shop_db')).to.contain('has all files');
  });
});

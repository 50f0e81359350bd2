/** Imports, moves and exports volumes. A transfer that fails must lose nothing. */
import { expect } from 'chai';
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { ProjectDirectory } from '../harness/project-directory.js';

const compose = `
name: shop
services:
  db:
    image: ${busyboxImage}
    user: "1000"
    command: [sh, -c, 'echo started >> /files/starts; while :; do echo row >> /data/rows; sleep 0.05; done']
    stop_signal: SIGKILL
    volumes: [./data:/data, ./uploads:/files]
    deploy: {update_config: {monitor: 1s}, placement: {constraints: [node.role==worker]}}
`;

/** Changes the source after it has been copied, if the source has a file named "tamper". */
const tarWrapper = `#!/bin/sh
/usr/bin/tar "$@" || exit
case "$*" in --create*) for word; do case $word in --directory=*) rm -f "\${word#*=}/tamper" ;; esac; done ;; esac
`;

describe('volume transfers', function () {
  this.timeout(300_000);
  const waitMs = 60_000;
  const cluster = new TestCluster('e2e-transfers');
  let project: ProjectDirectory;
  let home = 0;
  const local = (name: string): string => join(project.path, name);
  const onNode = (node: number, volume: string, file = ''): string =>
    `${cluster.stateDir}/node-${node}/volumes/${volume}/_data/${file}`;
  const read = (node: number, volume: string, file: string): string =>
    readFileSync(onNode(node, volume, file), 'utf8');
  const argsOf = (line: string): string[] => [enxameMain, ...line.split(' ')];
  const tryEnxame = (line: string, env = project.environment) =>
    run(process.execPath, argsOf(line), { env, timeoutMs: 200_000 });
  const start = (line: string) =>
    spawn(process.execPath, argsOf(line), { env: { ...process.env, ...project.environment } });
  const asRoot = cluster.dockerEnvironment();
  const startsAre = (count: number) =>
    eventually(
      `${count} starts`,
      waitMs,
      async () => read(home, 'shop_uploads', 'starts') === 'started\n'.repeat(count),
    );
  const waitsFor = async (path: string) =>
    ((await cluster.ask(1, 'GET', `/enxame/v1/volumes/${path}`)).body as { waitsFor?: string }).waitsFor;
  const unlocked = (volume: string) =>
    eventually('the end of the lock', waitMs, async () => !(await waitsFor(`${volume}/import-plan`)));

  /** Runs with the stack's token, unless `env` is given. */
  async function enxame(line: string, env = project.environment): Promise<string> {
    const { code, stdout, stderr } = await tryEnxame(line, env);
    expect(code, stderr).to.equal(0);
    return stdout;
  }

  async function expectFailure(line: string, message: string, env = project.environment): Promise<void> {
    const { code, stderr } = await tryEnxame(line, env);
    expect(stderr).to.contain(message);
    expect(code).to.equal(1);
  }

  before(async () => {
    project = new ProjectDirectory(asRoot);
    project.write({
      'compose.yaml': compose,
      'data/rows': 'first\n',
      'uploads/photo': 'cat',
      'bin/tar': tarWrapper,
    });
    writeFileSync(local('data/large'), randomBytes(40e6));
    chmodSync(local('bin/tar'), 0o755);
    process.env['PATH'] = `${local('bin')}:${process.env['PATH']}`;
    await cluster.up();
    await loadBusybox(cluster);
    const input = await enxame('token create ci --quiet --role deployer --stack shop');
    project.environment = { DOCKER_CONFIG: local('docker'), DOCKER_HOST: '', DOCKER_CONTEXT: '' };
    const login = argsOf(`login https://${cluster.addressOf(1)}:7443`);
    await eventually(
      'the login',
      waitMs,
      async () => (await run(process.execPath, login, { env: project.environment, input })).code === 0,
    );
  });
  after(async () => {
    await cluster.end();
    project.remove();
  });

  it("fill a project's new volumes on one node that its service may use, but only when asked", async () => {
    const offer = await project.tryDeploy('--binds-as-volumes', '--dry-run');
    expect(offer.stderr).to.contain('To start the new volume shop_data with them, add --copy-data');
    expect(offer.stdout).to.match(/shop_data +starts empty/);
    const output = await project.deploy('--yes', '--binds-as-volumes', '--copy-data');
    home = Number(/to volume shop_data on node-([23])/.exec(output)?.[1]);
    await eventually('new rows', waitMs, async () =>
      read(home, 'shop_data', 'rows').startsWith('first\nrow\n'),
    );
    expect(read(home, 'shop_uploads', 'photo')).to.equal('cat');
  });

  it('move two volumes between workers with one restart, and block use of the old copies', async () => {
    const old = home;
    await cluster.docker(['create', '--name', 'reader', '-v', 'shop_data:/d:ro', busyboxImage, 'true'], {
      node: old,
    });
    home = 5 - old;
    await enxame(`volume move shop_uploads shop_data --to node-${home}`, asRoot);
    await startsAre(2);
    expect(read(home, 'shop_data', 'rows')).to.contain(read(old, 'shop_data', 'rows'));
    execFileSync('cmp', [local('data/large'), onNode(home, 'shop_data', 'large')]);
    await eventually('the refusal', waitMs, async () =>
      (await cluster.tryDocker(['start', '-a', 'reader'], { node: old })).stderr.includes(
        `was moved to node-${home}`,
      ),
    );
    await eventually('the removal', waitMs, () =>
      cluster.docker(['volume', 'rm', 'shop_uploads'], { node: old }),
    );
  });

  it('export a running volume, and import it again with one restart', async () => {
    await enxame(`volume export shop_data -o ${local('saved.tar')}`);
    writeFileSync(onNode(home, 'shop_data', 'later'), 'kept');
    await expectFailure(`volume import shop_data ${local('saved.tar')}`, 'add --yes');
    const output = await enxame(`volume import shop_data ${local('saved.tar')} --yes`);
    await startsAre(3);
    execFileSync('cmp', [local('data/large'), onNode(home, 'shop_data', 'large')]);
    expect(existsSync(onNode(home, 'shop_data', 'later'))).to.equal(false);
    expect(read(home, /shop_data-replaced-\d+/.exec(output)![0], 'later')).to.equal('kept');
  });

  it('change nothing if an import is cut off or is not an archive, and allow one operation at a time', async () => {
    const importer = start('volume import shop_data - --yes');
    importer.stdin.write(execFileSync('tar', ['-cC', local('uploads'), '.']));
    await eventually('the upload', waitMs, async () => existsSync(onNode(home, '.incoming-shop_data')));
    const move = expectFailure(`volume move shop_data --replace --to node-${5 - home}`, 'cancelled', asRoot);
    await eventually('the waiting move', waitMs, async () => (await waitsFor('shop_data/move')) === 'import');
    await enxame('volume cancel shop_data', asRoot);
    await move;
    importer.kill('SIGKILL');
    await eventually('the cleanup', waitMs, async () => !existsSync(onNode(home, '.incoming-shop_data')));
    await unlocked('shop_data');
    await expectFailure(`volume import shop_data ${local('data/large')} --yes`, 'cannot unpack the archive');
    expect(read(home, 'shop_data', 'rows')).to.match(/^first/);
    await startsAre(3);
  });

  it('start a move that has waited for an import, and then an import on the new node', async () => {
    await enxame(`volume import shop_spare ${local('uploads')} --node node-2`, asRoot);
    const importer = start('volume import shop_spare - --yes');
    importer.stdin.write(execFileSync('tar', ['-cC', local('uploads'), '--transform=s/photo/first/', '.']));
    await eventually('the upload', waitMs, async () => existsSync(onNode(2, '.incoming-shop_spare')));
    const move = enxame('volume move shop_spare --to node-3', asRoot);
    await eventually(
      'the waiting move',
      waitMs,
      async () => (await waitsFor('shop_spare/move')) === 'import',
    );
    const later = start(`volume import shop_spare ${local('uploads')} --yes`);
    let output = '';
    later.stdout.on('data', (chunk) => (output += chunk));
    const ended = once(later, 'close');
    await eventually('the waiting import', waitMs, async () => output.includes('Waiting for the import'));
    importer.stdin.end();
    await move;
    expect((await ended)[0]).to.equal(0);
    expect(output).to.contain('into volume shop_spare on node-3');
    expect(read(3, 'shop_spare', 'photo')).to.equal('cat');
    expect(read(3, /shop_spare-replaced-\d+/.exec(output)![0], 'first')).to.equal('cat');
  });

  it("keep a token away from other stacks' volumes", async () => {
    await enxame(`volume import blog_data ${local('uploads')} --node node-2 --owner 7`, asRoot);
    await expectFailure('volume export blog_data', 'permission denied');
    await expectFailure(`volume import blog_data ${local('uploads')} --yes`, 'permission denied');
  });

  it('move through the leader, with checksums, if the workers cannot reach each other', async () => {
    const rule = `table ip test { chain in { type filter hook input priority -10; ip saddr ${cluster.addressOf(3)} tcp dport 2378 reject with tcp reset; }; }`;
    execFileSync('nsenter', ['-n', '-t', String(cluster.agentPid(2)), 'nft', rule]);
    writeFileSync(onNode(2, 'blog_data', 'tamper'), '');
    await expectFailure('volume move blog_data --to node-3', 'differs from the source', asRoot);
    await enxame('volume move blog_data --to node-3', asRoot);
    expect(read(3, 'blog_data', 'photo')).to.equal('cat');
  });

  it('block use of the old copy of an unpinned volume, until the user chooses it', async () => {
    const look = () =>
      cluster.tryDocker(['run', '--rm', '-v', 'blog_data:/d', busyboxImage, 'stat', '-c%u', '/d/photo'], {
        node: 2,
      });
    await eventually('the refusal', waitMs, async () =>
      (await look()).stderr.includes('was moved to node-3'),
    );
    await enxame('volume use blog_data --on node-2', asRoot);
    expect((await look()).stdout).to.equal('7\n');
  });

  it('fail an export whose node dies', async () => {
    // More than all the buffers between the node and the client can hold.
    writeFileSync(onNode(home, 'shop_data', 'larger'), Buffer.alloc(100e6, 1));
    const exporter = start('volume export shop_data');
    const ended = Promise.all([once(exporter, 'exit'), text(exporter.stderr)]);
    await once(exporter.stdout, 'readable');
    process.kill(cluster.agentPid(home), 'SIGKILL');
    await text(exporter.stdout);
    const [[code], message] = await ended;
    expect(message).to.contain('the transfer was cut off');
    expect(code).to.equal(1);
  });
});

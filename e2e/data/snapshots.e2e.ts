/**
 * Tests the effect on a service when a snapshot or a drill fails. `npm run bench -- backup` checks snapshots of
 * databases.
 */
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeTree, makeLoopDisk } from '../../libs/images/src/testing/loop-disk.js';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import {
  enxameMain,
  eventually,
  readProcessFile,
  run,
  TestCluster,
  type CommandResult,
} from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { ProjectDirectory } from '../harness/project-directory.js';

const script = `touch /data/by-$(hostname) /host/by-$(hostname)
  if [ $(hostname) = drill ]; then . /data/in-drill; fi
  echo hello > /tmp/index.html; httpd -h /tmp; while usleep 50000; do echo >> /data/log; done`;
const url = 'http://site.localhost/';

describe('snapshots and drills that go wrong', function () {
  this.timeout(400_000);
  const cluster = new TestCluster('e2e-snapshots', 1);
  const gateway = new GatewayClient(cluster);
  let folder: string;
  /** The worker's volumes are on a small file system of their own. */
  let disk: string;
  let container: string;
  const docker = (words: string, node = 2): Promise<string> => cluster.docker(words.split(' '), { node });
  const enxame = (words: string): Promise<CommandResult> =>
    run(process.execPath, [enxameMain, ...words.split(' ')], {
      env: cluster.dockerEnvironment(),
      timeoutMs: 300_000,
    });
  const succeeds = async (command: Promise<CommandResult>): Promise<void> => {
    const { code, stderr } = await command;
    expect(code, stderr).to.equal(0);
  };
  const failure = async (command: Promise<CommandResult>): Promise<string> => {
    const { code, stdout, stderr } = await command;
    expect(code, stdout).to.equal(1);
    return stdout + stderr;
  };
  const inVolume = (name: string): string => join(disk, 'data/_data', name);
  const keepsWriting = async (): Promise<void> => {
    const before = statSync(inVolume('log')).size;
    await eventually('a write', 30_000, () => statSync(inVolume('log')).size > before);
  };
  const backupCount = async (): Promise<number> =>
    (JSON.parse((await enxame('volume backups data --json')).stdout) as { backups: unknown[] }).backups
      .length;
  const limitPause = (limit: string): Promise<string> =>
    docker(`service update -d --no-resolve-image --label-add enxame.backup.max-pause=${limit} site`, 1);

  /** Prolongs a backup's pause by stopping the copier during it. Retries if the pause ended too soon. */
  async function holdPause(): Promise<{ backup: Promise<CommandResult>; copier: number }> {
    const agent = cluster.agentPid(2);
    const child = (argument: string): number | undefined => childOf(agent, argument);
    for (;;) {
      const state = { isOver: false };
      const backup = enxame('volume backup data').finally(() => (state.isOver = true));
      while (!state.isOver && child('--freeze') === undefined) await sleep(1);
      const copier = child('mirror');
      if (copier !== undefined && suspend(copier)) {
        await sleep(500);
        if (child('--freeze') !== undefined && child('mirror') === copier) return { backup, copier };
      }
      await succeeds(backup);
    }
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-snapshots-'));
    for (const name of ['host', 'target']) mkdirSync(join(folder, name));
    // A busy machine needs more than a few seconds to restart an agent, and a node that is down gets new tasks.
    await cluster.up(['--heartbeat-ms', '20000']);
    disk = join(await docker('info -f {{.DockerRootDir}}'), 'volumes');
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256m', 'none', disk]);
    await Promise.all([loadBusybox(cluster, 2), succeeds(enxame(`backup target set ${folder}/target`))]);
    await succeeds(enxame('gateway enable --traefik-labels'));
    await cluster.docker(['secret', 'create', 'password', '-'], { input: 'sesame' });
    const balancer = [
      'server.port=80',
      'healthcheck.path=/',
      'healthcheck.interval=500ms',
      'healthcheck.timeout=1s',
    ];
    // `docker service update` sorts mounts by source, and another order would replace the task.
    const options =
      `-d --no-resolve-image --name site --constraint node.hostname==node-2 --stop-grace-period 0s --secret password
      --mount type=bind,src=${folder}/host,dst=/host --mount src=data,dst=/data
      --health-interval 500ms --health-timeout 3s --health-retries 1 --health-start-period 5m
      -l enxame.backup.max-pause=2m -l traefik.enable=true -l traefik.http.routers.site.rule=Host("site.localhost")
      ${balancer.map((label) => `-l traefik.http.services.site.loadbalancer.${label}`).join(' ')}`.split(
        /\s+/,
      );
    await cluster.docker([
      'service',
      'create',
      ...options,
      '--health-cmd',
      'test -e /tmp/index.html',
      busyboxImage,
      'sh',
      '-c',
      script,
    ]);
    container = (await cluster.allRunning('site', 1, 60_000))[0]!.Status.ContainerStatus!.ContainerID;
    writeFileSync(inVolume('large'), Buffer.alloc(64 << 20));
    writeFileSync(inVolume('in-drill'), 'until [ -e /go ]; do usleep 50000; done; exit 7');
    await gateway.until(url);
  });

  afterEach(async () => {
    await keepsWriting();
    const state = await eventually('the agent', 60_000, () =>
      docker(`inspect -f {{.State.Status}},{{.State.Health.Status}} ${container}`),
    );
    expect(state, await docker('service ps --no-trunc site', 1)).to.equal('running,healthy');
    const scratch = ['.snapshots', '.drills'].map((name) => join(disk, name));
    await eventually('the copies to be removed', 30_000, () =>
      scratch.every((path) => !existsSync(path) || readdirSync(path).length === 0),
    );
    expect(await docker('ps -aq --no-trunc')).to.equal(container);
  });

  after(async () => {
    if (disk) await run('umount', ['--lazy', disk]);
    await cluster.end();
    rmSync(folder, { recursive: true, force: true });
  });

  it('fails no request and no health check in a pause longer than their timeouts', async () => {
    const { backup, copier } = await holdPause();
    const written = statSync(inVolume('log')).size;
    const requests = [];
    for (; requests.length < 16; await sleep(250)) requests.push(gateway.send(url));
    expect(statSync(inVolume('log')).size).to.equal(written);
    process.kill(copier, 'SIGCONT');
    expect((await Promise.all(requests)).filter(({ status }) => status !== 200)).to.deep.equal([]);
    await succeeds(backup);
  });

  it('thaws when the agent is killed during the pause, and lists no backup', async () => {
    const { backup } = await holdPause();
    const count = await backupCount();
    process.kill(cluster.agentPid(2), 'SIGKILL');
    await keepsWriting();
    expect(await failure(backup)).to.contain('node-2');
    expect(await backupCount()).to.equal(count);
  });

  it('gives up at the limit of the pause, and names the choices', async () => {
    await limitPause('1ms');
    const message = await failure(enxame('volume backup data'));
    await limitPause('2m');
    expect(message, message).to.match(/limit of 0.001s.*enxame.backup.max-pause.*enxame.backup.command/);
  });

  it('does not fill the disk, and works again once there is room', async () => {
    execFileSync('fallocate', ['-l', '124M', join(disk, 'filler')]);
    expect(await failure(enxame('volume backup data'))).to.contain('not enough disk space');
    rmSync(join(disk, 'filler'));
    await succeeds(enxame('volume backup data'));
  });

  it('finishes an undo with data whose agent is killed during the swap', async () => {
    const project = new ProjectDirectory(cluster.dockerEnvironment());
    const names = ['a', 'b', 'c', 'd'];
    const deploy = (version: string, ...options: string[]): Promise<string> => {
      const db = {
        image: busyboxImage,
        command: [
          'sh',
          '-c',
          `for v in ${names.join(' ')}; do echo ${version} >> /$$v/starts; done; sleep 1d`,
        ],
        volumes: names.map((name) => `${name}:/${name}`),
        stop_grace_period: '0s',
        deploy: { placement: { constraints: ['node.hostname==node-2'] } },
      };
      const volumes = Object.fromEntries(names.map((name) => [name, {}]));
      project.write({ 'compose.yaml': JSON.stringify({ name: 'swap', services: { db }, volumes }) });
      return project.deploy('--yes', '--resolve-image=never', ...options);
    };
    await deploy('old');
    await deploy('new', '--snapshot').finally(() => project.remove());

    const agent = cluster.agentPid(2);
    const watcher = watch(disk, (_event, name) => {
      if (!name?.includes('-replaced-')) return;
      watcher.close();
      process.kill(agent, 'SIGKILL');
    });
    const { code, stdout, stderr } = await enxame('stack undo swap --with-data --yes').finally(() =>
      watcher.close(),
    );
    expect(code, stdout + stderr).to.equal(0);
    expect(cluster.agentPid(2)).to.not.equal(agent);
    const starts = (pattern: RegExp): string[] =>
      readdirSync(disk)
        .filter((name) => pattern.test(name))
        .map((name) => readFileSync(join(disk, name, '_data/starts'), 'utf8'));
    expect(starts(/^swap_.$/)).to.deep.equal(names.map(() => 'old\nold\n'));
    expect(starts(/^swap_.-replaced/)).to.deep.equal(names.map(() => 'old\nnew\n'));
    expect(stdout.match(/The replaced data of/g), stdout).to.have.lengthOf(names.length);
    await docker('stack rm swap', 1);
    await eventually(
      'the containers to be removed',
      60_000,
      async () => (await docker('ps -aq --no-trunc')) === container,
    );
  });

  const drillContainer = (): Promise<string> =>
    eventually('the drill', 120_000, async () => (await docker('ps -q -f name=enxame-drill')) || undefined);

  it('keeps a drill away from the network and the real data, and fails it if the program exits', async () => {
    const drill = enxame('volume drill data');
    const id = await drillContainer();
    expect(await docker(`exec ${id} ip route`)).to.equal('');
    expect(await docker(`exec ${id} cat /run/secrets/password`)).to.equal('sesame');
    await cluster.tryDocker(['exec', id, 'touch', '/go'], { node: 2 });
    expect(await failure(drill)).to.contain(
      'site exited with code 7 on the restored files. It ran without a network or /host',
    );
    expect([inVolume('by-drill'), join(folder, 'host/by-drill')].filter(existsSync)).to.deep.equal([]);
  });

  it('cleans up a drill whose agent was killed', async () => {
    const drill = enxame('volume drill data');
    await drillContainer();
    process.kill(cluster.agentPid(2), 'SIGKILL');
    await failure(drill);
  });

  it('backs up uploads that fill 70% of an ext4 disk, and names another node for their restore', async () => {
    const small = makeLoopDisk('ext4', 48);
    const volumes = join(await docker('info -f {{.DockerRootDir}}', 1), 'volumes');
    execFileSync('mount', ['--bind', small.directory, volumes]);
    try {
      await docker('volume create uploads', 1);
      const uploads = join(volumes, 'uploads/_data');
      execFileSync('sh', ['-c', 'head -c 30M /dev/urandom | split -b 1M'], { cwd: uploads });
      const truth = describeTree(uploads);
      // Files that have changed in the last second are always copied.
      await sleep(1_100);

      const interrupted = enxame('volume backup uploads');
      const agent = cluster.agentPid(1);
      // Kill the view's server first, so that it cannot unmount the view.
      const server = await eventually('the view', 120_000, () =>
        readProcessFile(agent, 'mounts').includes('.snapshots/uploads') ? childOf(agent, 'view') : undefined,
      );
      for (const [pid, signal] of [
        [agent, 'SIGSTOP'],
        [server, 'SIGKILL'],
        [agent, 'SIGKILL'],
      ] as const)
        process.kill(pid, signal);
      await failure(interrupted);
      await eventually('the clean-up', 60_000, () => readdirSync(join(volumes, '.snapshots')).length === 0);
      await eventually('a backup', 120_000, async () => (await enxame('volume backup uploads')).code === 0);

      const message = await failure(enxame('volume restore uploads --yes'));
      expect(message, message).to.match(/not enough disk space.*Node node-2 has room/);
      await succeeds(enxame(`${/: enxame (volume restore .*)/.exec(message)![1]} --yes`));
      expect([uploads, join(disk, 'uploads/_data')].map(describeTree)).to.deep.equal([truth, truth]);
    } finally {
      await run('umount', ['--lazy', volumes]);
      small.end();
    }
  });
});

/** Returns the PID of the child process with this first argument. */
function childOf(parent: number, argument: string): number | undefined {
  return readProcessFile(parent, `task/${parent}/children`)
    .split(' ')
    .map(Number)
    .find((pid) => readProcessFile(pid, 'cmdline').split('\0')[1] === argument);
}

/** False if the process has ended. */
function suspend(pid: number): boolean {
  try {
    return process.kill(pid, 'SIGSTOP');
  } catch {
    return false;
  }
}

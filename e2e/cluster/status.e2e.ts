/** `enxame status` explains why services are not running, on a real cluster. */
import { expect } from 'chai';
import { readFileSync, writeFileSync } from 'node:fs';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { writeFaultyRuntime } from '../harness/faulty-runtime.js';

interface Finding {
  message: string;
  details: string[];
}

interface Report {
  ok: boolean;
  problems: Finding[];
  suggestions: Finding[];
  services: { name: string; completed: number }[];
}

describe('enxame status', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-status', 1);
  const enxame = (...args: string[]) =>
    run(process.execPath, [enxameMain, ...args], { env: { DOCKER_HOST: `unix://${cluster.socket}` } });
  const report = async (): Promise<Report> => JSON.parse((await enxame('status', '--json')).stdout) as Report;

  function create(name: string, script: string, ...flags: string[]): Promise<string> {
    const common = ['service', 'create', '--detach', '--no-resolve-image', '--stop-grace-period', '1s'];
    return cluster.docker([...common, '--name', name, ...flags, busyboxImage, 'sh', '-c', script]);
  }

  /** Waits until one finding matches all patterns. */
  function shows(...patterns: RegExp[]): Promise<boolean> {
    return eventually(`a finding like ${patterns.join(' ')}`, 90_000, async () => {
      const { problems, suggestions } = await report();
      const texts = [...problems, ...suggestions].map(({ message, details }) =>
        [message, ...details].join('\n'),
      );
      if (texts.some((text) => patterns.every((pattern) => pattern.test(text)))) return true;
      throw new Error(texts.join('\n'));
    });
  }

  before(async () => {
    await cluster.up();
    await Promise.all([loadBusybox(cluster), loadBusybox(cluster, 2)]);
  });
  after(() => cluster.end());

  it('finds no problem in jobs and one-time tasks that completed', async () => {
    await create('migrate', 'true', '--mode', 'replicated-job');
    await create('seed', 'true', '--restart-condition', 'none');
    await eventually('both have completed', 60_000, async () => {
      const { ok, services } = await report();
      return ok && services.filter(({ completed }) => completed === 1).length === 2;
    });
    const { code, stdout } = await enxame('status');
    expect([code, stdout.trim().split('\n').at(-1)]).to.deep.equal([0, 'No problems found.']);
    expect(JSON.parse((await enxame('check', '--json')).stdout)).to.deep.include({
      ok: true,
      pathsTested: 2,
      paths: { passed: 2, failed: 0, notTested: 0, reasons: [] },
    });
  });

  it('shows the exit code, log line, health check output and refusing nodes', async () => {
    const onWorker = ['--constraint', 'node.role==worker'];
    const health = [
      '--health-cmd',
      'echo db is away; exit 1',
      '--health-interval',
      '200ms',
      '--health-retries',
      '1',
    ];
    await create('crash', 'echo no DATABASE_URL >&2; exit 3', ...onWorker);
    await create('sick', 'sleep 999', ...health);
    await create('big', 'sleep 999', '--reserve-memory', '900G', ...onWorker);
    await create(
      'report',
      'echo disk full; exit 2',
      '--mode',
      'replicated-job',
      '--restart-condition',
      'none',
      '--tty',
    );
    await shows(
      /^Service crash/,
      /Task crash\.1 exited with code 3 on node-2/,
      /Last log line: no DATABASE_URL$/,
    );
    await shows(/^Service sick/, /it was unhealthy/, /Health check exited with code 1: db is away/);
    await shows(
      /^Service big has 0\/1/,
      /node-1: the task reserves 921600 MiB of memory, \d+ MiB available/,
      /node-2: the task reserves/,
    );
    await shows(/^Job report failed/, /exited with code 2/, /Last log line: disk full$/);
    const { code, stdout } = await enxame('status');
    expect(code).to.equal(1);
    expect(stdout).to.contain('    Last log line: disk full\n      docker service ps --no-trunc report\n');
    await cluster.docker(['service', 'rm', 'crash', 'sick', 'big', 'report']);
  });

  it('mentions replicas that all run on one node', async () => {
    await cluster.docker(['node', 'update', '--availability', 'pause', 'node-2']);
    await create('web', 'sleep 999', '--replicas', '2');
    await cluster.allRunning('web', 2);
    await cluster.docker(['node', 'update', '--availability', 'active', 'node-2']);
    await shows(/^All 2 replicas of service web run on node-1/);
  });

  it('fails the self-test of a node whose containers cannot change user, share memory or be limited', async () => {
    const file = `${cluster.stateDir}/node-2/config.json`;
    const config = JSON.parse(readFileSync(file, 'utf8')) as object;
    const runtimes = { faulty: writeFaultyRuntime(cluster.stateDir) };
    writeFileSync(file, JSON.stringify({ ...config, runtimes, containerDefaults: { Runtime: 'faulty' } }));
    process.kill(cluster.agentPid(2), 'SIGHUP');
    await eventually('the faulty runtime', 30_000, async () =>
      (await cluster.docker(['info', '--format', '{{json .Runtimes}}'], { node: 2 })).includes('faulty'),
    );
    const { code, stdout } = await enxame('check');
    expect([code, stdout.match(/Node node-\d .*/g)], stdout).to.deep.equal([
      1,
      [
        'Node node-2 does not let a container change its user: operation not permitted',
        'Node node-2 does not let a container use shared memory: no space left on device',
        'Node node-2 does not enforce memory limits: it had no effect',
      ],
    ]);
    expect(stdout).to.contain('/dev/shm is too small').and.not.contain('the disk is full');
  });
});

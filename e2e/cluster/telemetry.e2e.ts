/**
 * Tests stats through the API, and events and stats in a real Redis. Redis is killed and restarted while the cluster
 * keeps working.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';

interface Stats {
  name: string;
  current?: { memoryBytes: number };
  history?: { time: string }[];
}

describe('telemetry in Redis', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-telemetry', 0, 3);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-redis-'));
  /** A Unix socket, because each node has its own loopback interface. */
  const socket = join(folder, 'redis.sock');
  let redis: ChildProcess | undefined;

  async function startRedis(): Promise<void> {
    redis = spawn(
      'redis-server',
      ['--port', '0', '--unixsocket', socket, '--dir', folder, '--appendonly', 'yes'],
      { stdio: 'ignore' },
    );
    await eventually('Redis', 10_000, async () => (await ask('ping')) === 'PONG');
  }

  async function killRedis(): Promise<void> {
    if (!redis || redis.exitCode !== null || redis.signalCode !== null) return;
    const gone = once(redis, 'exit');
    redis.kill('SIGKILL');
    await gone;
  }

  async function ask(...command: string[]): Promise<string> {
    return (await run('redis-cli', ['-s', socket, ...command])).stdout.trim();
  }

  async function stats(query: string, node = 1): Promise<Stats[]> {
    const { status, body } = await cluster.ask<{ items: Stats[] }>(node, 'GET', `/enxame/v1/stats?${query}`);
    if (status !== 200) throw new Error(`status ${status}: ${JSON.stringify(body)}`);
    return body.items;
  }

  function recordedEvents(): Promise<string> {
    return ask('xrange', 'enxame:e2e-telemetry:events', '-', '+');
  }

  before(async () => {
    await startRedis();
    await cluster.up(['--telemetry', socket]);
    await cluster.loadDemo();
  });
  after(async () => {
    await cluster.end();
    await killRedis();
    rmSync(folder, { recursive: true, force: true });
  });

  it('keeps events and stats of every node there, under the name of the cluster', async () => {
    await cluster.docker(['service', 'create', '-d', '--name', 'first', '--replicas', '2', 'enxame/demo:1']);
    const tasks = await cluster.allRunning('first', 2);
    await eventually('the events in Redis', 10_000, async () => {
      const text = await recordedEvents();
      const containers = tasks.map((task) => task.Status.ContainerStatus!.ContainerID);
      return text.includes('first') && containers.every((id) => text.includes(id));
    });
    await eventually(
      'stats in Redis',
      60_000,
      async () => (await ask('keys', 'enxame:e2e-telemetry:stats:hour:service/*')) !== '',
    );
    const foreign = (await ask('keys', '*')).split('\n').filter((key) => !key.startsWith('enxame:e2e-tel'));
    expect(foreign).to.deep.equal([]);
  });

  it('gives the usage of services, tasks and nodes through leader and follower', async () => {
    for (const node of [1, 2]) {
      const tasks = await eventually('both tasks', 60_000, async () => {
        const items = await stats('of=tasks&service=first', node);
        return items.length === 2 && items.every(({ current }) => current) && items;
      });
      for (const { current } of tasks) expect(current!.memoryBytes).to.be.within(4096, 2 ** 26);
      const [service] = await stats('id=first&history=hour', node);
      expect(service!.current!.memoryBytes).to.be.above(tasks[0]!.current!.memoryBytes);
      expect(service!.history).to.not.deep.equal([]);
      const nodes = await stats('of=nodes', node);
      expect(nodes.map(({ name }) => name)).to.have.members(['node-1', 'node-2', 'node-3']);
      expect(nodes[0]!.current!.memoryBytes).to.be.above(2 ** 26);
      expect((await cluster.ask(node, 'GET', '/enxame/v1/stats?id=first&stack=other')).status).to.equal(404);
    }
  });

  it('keeps the history when the leader is killed', async () => {
    const [first] = (await stats('id=first&history=hour'))[0]!.history!;
    process.kill(cluster.managerPid(await cluster.leader([1, 2, 3])), 'SIGKILL');
    await eventually('the first point', 60_000, async () => {
      const [service] = await stats('id=first&history=hour');
      return service!.history![0]!.time === first!.time;
    });
    await cluster.allReachable([1, 2, 3], 3, 60_000);
  });

  it('keeps working when Redis is killed, and says so', async () => {
    await killRedis();
    await eventually('the finding', 30_000, async () => {
      const { stdout } = await run(process.execPath, [enxameMain, 'status'], {
        env: cluster.dockerEnvironment(),
      });
      return /Redis is not storing events and stats: .*ECONNREFUSED/.test(stdout);
    });
    const since = Math.floor(Date.now() / 1000);
    const create = ['service', 'create', '--name', 'second', '--update-monitor', '500ms', 'enxame/demo:1'];
    const output = await cluster.docker(create);
    expect(output).to.include('converged');
    expect(await cluster.docker(['service', 'scale', 'second=3'])).to.include('converged');
    const events = await cluster.docker([
      'events',
      '--since',
      String(since),
      '--until',
      String(Math.ceil(Date.now() / 1000)),
      '--filter',
      'type=service',
      '--format',
      '{{.Action}} {{.Actor.Attributes.name}}',
    ]);
    expect(events.split('\n')).to.include('create second');
    await cluster.docker(['service', 'rm', 'second']);
  });

  it('resumes recording when Redis is back, and keeps the earlier records', async () => {
    await startRedis();
    const had = Number(await ask('xlen', 'enxame:e2e-telemetry:events'));
    expect(had).to.be.greaterThan(0);
    await eventually('a new event in Redis', 30_000, async () => {
      await cluster.docker(['service', 'update', '-q', '-d', '--label-add', `at=${Date.now()}`, 'first']);
      return Number(await ask('xlen', 'enxame:e2e-telemetry:events')) > had;
    });
    const events = await cluster.docker([
      'events',
      '--since',
      '10m',
      '--until',
      '0s',
      '--filter',
      'type=service',
      '--format',
      '{{.Action}} {{.Actor.Attributes.name}}',
    ]);
    expect(events.split('\n')).to.include('create first');
  });
});

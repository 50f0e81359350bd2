import { eventually } from '#libs/concurrency/testing';
import { joinCompanyNetwork, listenOnLoopback } from '#libs/http/testing';
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { ClusterEvent } from '#libs/model';
import { createTelemetry } from './create-telemetry.js';
import type { Telemetry } from './contract.js';

const hasRedis = spawnSync('redis-server', ['--version']).status === 0;

function event(action: string): ClusterEvent {
  const now = Date.now();
  return {
    Type: 'service',
    Action: action,
    Actor: { ID: 's', Attributes: { name: 'web' } },
    scope: 'swarm',
    time: Math.floor(now / 1000),
    timeNano: now * 1_000_000,
  };
}

describe('telemetry: Redis', function () {
  this.timeout(30_000);
  let dir: string;
  let socket: string;
  let server: ChildProcess;
  const opened: Telemetry[] = [];

  function startServer(): void {
    server = spawn(
      'redis-server',
      ['--port', '0', '--unixsocket', socket, '--save', '', '--appendonly', 'no', '--dir', dir],
      { stdio: 'ignore' },
    );
  }

  async function endServer(): Promise<void> {
    if (server.exitCode !== null || server.signalCode !== null) return;
    const exit = once(server, 'exit');
    server.kill('SIGKILL');
    await exit;
  }

  async function open(): Promise<Telemetry> {
    // A command that times out on a busy machine would count as a lost write or an empty history.
    const telemetry = createTelemetry({ url: socket, limits: { redisTimeoutMs: 10_000 } });
    opened.push(telemetry);
    await telemetry.start();
    await eventually('connected', () => telemetry.health().connected);
    return telemetry;
  }

  async function history(telemetry: Telemetry): Promise<string[]> {
    const found: string[] = [];
    const signal = new AbortController().signal;
    for await (const each of telemetry.events({ sinceNano: 0n, follow: false, signal })) {
      found.push(each.Action);
    }
    return found;
  }

  before(function () {
    if (!hasRedis) {
      process.stdout.write('    redis-server is not in PATH: the tests with a real Redis are skipped\n');
      this.skip();
    }
  });
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'enxame-redis-'));
    socket = join(dir, 'redis.sock');
    startServer();
  });
  afterEach(async () => {
    for (const telemetry of opened.splice(0)) await telemetry.close();
    await endServer();
    rmSync(dir, { recursive: true, force: true });
  });

  it("reaches rediss:// with the machine's CAs and proxy, also after the proxy has refused", async () => {
    const network = await joinCompanyNetwork();
    const front = createServer(network.certificate, (client) =>
      pipeline(client, connect(socket), client, () => undefined),
    );
    const url = `rediss://server.test:${await listenOnLoopback(front)}`;
    const telemetry = createTelemetry({ url, limits: { redisTimeoutMs: 10_000 } });
    try {
      network.useLogin('ana:wrong');
      await telemetry.start();
      await eventually('the reason', () => /proxy.*rejected/.test(telemetry.health().problem ?? ''));
      network.useLogin('ana:p%40ss');
      await eventually('connected', () => telemetry.health().connected);
    } finally {
      await telemetry.close();
      front.close();
      network.leave();
    }
  });

  it('keeps history for a process that comes later', async () => {
    const first = await open();
    for (const action of ['create', 'update', 'remove']) first.publishEvent(event(action));
    const second = await open();
    await eventually('all three are there', async () => (await history(second)).length === 3);
    expect(await history(second)).to.deep.equal(['create', 'update', 'remove']);
    expect(first.health()).to.deep.equal({ kind: 'redis', connected: true, dropped: 0 });
  });

  it("keeps a former leader's stats for the next one", async () => {
    const atMs = Math.floor(Date.now() / 60_000) * 60_000;
    const first = await open();
    for (let step = 0; step <= 6; step++)
      first.recordUsage(atMs + step * 10_000, [['node/a', [step * 2, 1, 0, 0]]]);
    const second = await open();
    const nowMs = atMs + 70_000;
    second.recordUsage(nowMs, [['node/a', [50, 1, 0, 0]]]);
    const cpus = async (range: 'hour' | 'day'): Promise<number[]> =>
      (await second.usageHistory('node/a', range, nowMs)).map(({ usage }) => usage[0]);
    await eventually('the first minute is there', async () => (await cpus('day')).length === 2);
    expect(await cpus('day')).to.deep.equal([5, 50]);
    expect(await cpus('hour')).to.deep.equal([0, 2, 4, 6, 8, 10, 50]);
  });

  const refusals: [what: string, command: string[], undo: string[], problem: RegExp][] = [
    ['is full', ['config', 'set', 'maxmemory', '1'], ['config', 'set', 'maxmemory', '0'], /^OOM/],
    ['has become a replica', ['replicaof', '127.0.0.1', '0'], ['replicaof', 'no', 'one'], /^READONLY/],
  ];
  for (const [what, command, undo, problem] of refusals) {
    it(`says so when Redis ${what}, and recovers`, async () => {
      const telemetry = await open();
      const writeUntil = (predicate: (problem: string) => boolean): Promise<true> =>
        eventually('the problem changes', () => {
          telemetry.publishEvent(event('more'));
          return predicate(telemetry.health().problem ?? '');
        });
      execFileSync('redis-cli', ['-s', socket, ...command]);
      await writeUntil((text) => problem.test(text));
      expect(telemetry.health().dropped).to.be.above(0);
      execFileSync('redis-cli', ['-s', socket, ...undo]);
      await writeUntil((text) => text === '');
    });
  }

  it('says so when Redis refuses the password', async () => {
    await open();
    execFileSync('redis-cli', ['-s', socket, 'config', 'set', 'requirepass', 'right']);
    const telemetry = createTelemetry({ url: `${socket}?password=wrong` });
    opened.push(telemetry);
    await telemetry.start();
    await eventually('the reason is known', () => (telemetry.health().problem ?? '').startsWith('WRONGPASS'));
  });

  it('keeps working when Redis is killed, counts the lost writes, and uses Redis again when it is back', async () => {
    const telemetry = await open();
    const live: string[] = [];
    const abort = new AbortController();
    const reader = (async () => {
      for await (const each of telemetry.events({ follow: true, signal: abort.signal }))
        live.push(each.Action);
    })();
    telemetry.publishEvent(event('before'));
    await eventually('written', async () => (await history(telemetry)).length === 1);

    await endServer();
    await eventually('the loss is noticed', () => !telemetry.health().connected);
    telemetry.publishEvent(event('while-down'));
    expect(telemetry.health().dropped).to.be.greaterThan(0);
    // The history comes from this process's memory.
    expect(await history(telemetry)).to.deep.equal(['before', 'while-down']);

    startServer();
    await eventually('connected again', () => telemetry.health().connected);
    telemetry.publishEvent(event('after'));
    const other = await open();
    await eventually('the new one is in Redis', async () => (await history(other)).includes('after'));
    expect(await history(other)).to.deep.equal(['after']);
    expect(await history(telemetry)).to.deep.equal(['before', 'while-down', 'after']);
    abort.abort();
    await reader;
    expect(live).to.deep.equal(['before', 'while-down', 'after']);
  });

  it('does not block or reject when there is no Redis at all', async () => {
    await endServer();
    const telemetry = createTelemetry({ url: socket });
    opened.push(telemetry);
    await telemetry.start();
    for (let i = 0; i < 100; i++) telemetry.publishEvent(event(`e${i}`));
    expect(telemetry.health()).to.deep.include({ kind: 'redis', connected: false, dropped: 100 });
    expect(await history(telemetry)).to.have.length(100);
  });
});

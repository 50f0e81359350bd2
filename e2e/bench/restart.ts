/**
 * `npm run bench -- restart`: measures how long the real manager takes to restart with a large cluster in its snapshot,
 * and to serve long lists. `RESTART=100000,1000000` sets the sizes, in tasks. Meanwhile one service is polled, to
 * measure how long other clients wait for a response.
 */
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { eventually, TestCluster } from '../harness/cluster.js';
import { call } from './api-call.js';
import { machineLoad, summarize } from './figures.js';
import { fillState } from './large-state.js';
import { askMeanwhile, usageOf } from './scale/leader-process.js';

const sizesDefault = '100000,1000000';
const lists = ['/tasks', '/services?status=true', '/nodes'];
const question = '/services/service-0';
const askIntervalMs = 5;
/** Time for the initial work that a new leader of a large cluster has to do. */
const settleMs = 10_000;
const waitMsMax = 10 * 60_000;

export async function benchRestart(): Promise<void> {
  for (const size of (process.env['RESTART'] ?? sizesDefault).split(',')) await benchSize(Number(size));
}

async function benchSize(taskCount: number): Promise<void> {
  const cluster = new TestCluster('bench-restart', 0, 1);
  const say = (what: string, value: string): void => console.log(`${taskCount} tasks: ${what}: ${value}`);
  try {
    await cluster.up();
    await cluster.down();
    await fillState(`${cluster.stateDir}/node-1`, taskCount);
    await cluster.start();
    const socket = `/run/enxame/${cluster.name}/node-1/manager.sock`;
    const answers = () => eventually('an answer', waitMsMax, () => call(socket, 'GET', question));
    await answers();
    await delay(settleMs);

    const before = cluster.managerPid(1);
    process.kill(before, 'SIGKILL');
    const killedAt = performance.now();
    await answers();
    const backMs = performance.now() - killedAt;
    const pid = cluster.managerPid(1);
    say(
      'the manager answers again after its kill',
      `${(backMs / 1000).toFixed(1)} s, ${usageOf(pid).processorSeconds.toFixed(1)} s of processor time`,
    );
    const afterwards = askMeanwhile(socket, question, askIntervalMs);
    await delay(settleMs);
    say('an answer in the 10 s after that', longest(await afterwards.end()));
    say('memory, most and then', `${peakMegabytes(pid)} and ${usageOf(pid).residentMegabytes.toFixed(0)} MB`);

    for (const path of lists) {
      const others = askMeanwhile(socket, question, askIntervalMs);
      const from = usageOf(pid).processorSeconds;
      const { bytes, ms } = await read(socket, path);
      const spent = usageOf(pid).processorSeconds - from;
      const took = `${(bytes / 1e6).toFixed(1)} MB in ${(ms / 1000).toFixed(1)} s, ${spent.toFixed(1)} s of processor time`;
      say(`GET ${path}`, `${took}; another answer meanwhile: ${longest(await others.end())}`);
    }
    console.log(`load ${machineLoad()}\n`);
  } finally {
    await cluster.end();
  }
}

function longest(answers: readonly number[]): string {
  const { median, max } = summarize(answers);
  return `median ${median.toFixed(1)}, longest ${max.toFixed(0)} ms`;
}

function peakMegabytes(pid: number): string {
  const kilobytes = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  return (kilobytes / 1024).toFixed(0);
}

/** Counts the response's bytes without parsing them, because this process is timing other requests meanwhile. */
function read(socketPath: string, path: string): Promise<{ bytes: number; ms: number }> {
  const startedAt = performance.now();
  return new Promise((resolve, reject) => {
    const sent = request({ socketPath, path, headers: { host: 'docker' } }, (response) => {
      let bytes = 0;
      response.on('data', (chunk: Buffer) => (bytes += chunk.length));
      response.on('end', () => resolve({ bytes, ms: performance.now() - startedAt }));
      response.on('error', reject);
    });
    sent.on('error', reject);
    sent.end();
  });
}

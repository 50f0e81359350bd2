/** Measures the CPU and memory use of the leader's process, and the latency of its API. */
import { readFileSync, rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../../harness/cluster.js';
import { call } from '../api-call.js';

const ticksPerSecond = 100;
const askIntervalMsDefault = 50;

export interface Usage {
  processorSeconds: number;
  residentMegabytes: number;
}

/** Returns the CPU time that this process has used so far. */
export function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export function usageOf(pid: number): Usage {
  const afterName = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? [];
  const [userTicks, systemTicks] = [Number(afterName[11]), Number(afterName[12])];
  const kilobytes = Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  return {
    processorSeconds: (userTicks + systemTicks) / ticksPerSecond,
    residentMegabytes: kilobytes / 1024,
  };
}

/** Polls the path until `end` is called. `end` returns the latency of each request in milliseconds. */
export function askMeanwhile(
  socket: string,
  path: string,
  intervalMs = askIntervalMsDefault,
): { end(): Promise<number[]> } {
  const answers: number[] = [];
  let isOver = false;
  const asking = (async () => {
    while (!isOver) {
      const startedAt = performance.now();
      await call(socket, 'GET', path);
      answers.push(performance.now() - startedAt);
      await delay(intervalMs);
    }
  })();
  return {
    async end() {
      isOver = true;
      await asking;
      return answers;
    },
  };
}

/** Managers that `start` launches report their event loop's delay in `file`. */
export async function withDelayProbe(file: string, start: () => Promise<void>): Promise<void> {
  const probe = new URL('./delay-probe.js', import.meta.url);
  probe.searchParams.set('file', file);
  const options = process.env['NODE_OPTIONS'] ?? '';
  process.env['NODE_OPTIONS'] = `${options} --import ${probe.href}`;
  try {
    await start();
  } finally {
    process.env['NODE_OPTIONS'] = options;
  }
}

/** Returns the median, p99 and maximum event loop delay since the last call, in milliseconds. */
export function loopDelays(pid: number, file: string): Promise<number[]> {
  rmSync(file, { force: true });
  process.kill(pid, 'SIGUSR2');
  return eventually('the delays', 60_000, async () => JSON.parse(readFileSync(file, 'utf8')) as number[]);
}

/** Waits for an idle machine between measurements, so that one engine's cleanup does not affect the other's figures. */
import { cpus } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';

const lookMs = 500;
const waitMsMax = 60_000;

/**
 * Resolves once the CPUs have been almost idle for a moment. If that does not happen in time, prints a warning and
 * resolves anyway.
 */
export async function machineIsIdle(busyShareMax = 0.05): Promise<void> {
  const deadline = performance.now() + waitMsMax;
  for (;;) {
    const busyShare = await busyShareDuring(lookMs);
    if (busyShare <= busyShareMax) return;
    if (performance.now() > deadline) {
      console.log(`the machine does not come to rest: busy at ${(busyShare * 100).toFixed(0)} %`);
      return;
    }
  }
}

export async function busyShareDuring(ms: number): Promise<number> {
  const before = processorTimes();
  await delay(ms);
  const now = processorTimes();
  return 1 - (now.idle - before.idle) / (now.all - before.all);
}

function processorTimes(): { idle: number; all: number } {
  const times = cpus().map((cpu) => cpu.times);
  const sum = (values: readonly number[]): number => values.reduce((total, each) => total + each, 0);
  return {
    idle: sum(times.map(({ idle }) => idle)),
    all: sum(times.flatMap((each) => Object.values(each))),
  };
}

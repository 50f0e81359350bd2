/** `npm run bench -- canary`: how fast canary rollouts catch bad versions, and whether they leave good ones alone, on three nodes. */
import { runCanary } from '../../apps/manager/src/cluster/leader/testing/canary-trial.js';
import { CanaryService } from '../harness/canary-rollouts.js';
import { TestCluster } from '../harness/cluster.js';
import { machineLoad, spread, summarize } from './figures.js';

const rate = 100;
const backgroundErrors = 0.005;

export async function benchCanary(isQuick: boolean): Promise<void> {
  const cluster = new TestCluster('bench-canary');
  try {
    await cluster.up();
    await cluster.loadDemo();
    await failEverything(cluster, isQuick ? 2 : 5);
    // These take minutes with the default step time, so they run together.
    await Promise.all([
      failSome(cluster, isQuick ? 1 : 2),
      quietService(cluster, isQuick ? '5s' : '1m'),
      goodVersions(cluster, isQuick ? { services: 2, rounds: 2 } : { services: 10, rounds: 10 }),
    ]);
    console.log(`load ${machineLoad()}`);
  } finally {
    await cluster.end();
  }
  simulate(isQuick ? 20 : 500);
}

async function failEverything(cluster: TestCluster, runs: number): Promise<void> {
  const service = await new CanaryService(cluster, 'broken', { replicas: 3 }).create();
  const stop = service.load(rate);
  const seconds: number[] = [];
  for (let run = 0; run < runs; run++) {
    const startMs = performance.now();
    await service.update('DEMO_FAIL_PERCENT=100');
    if ((await service.ended()).state === 'rolled-back') seconds.push((performance.now() - startMs) / 1000);
  }
  const { sent, failures } = await stop();
  console.log(`every request fails: ${seconds.length} of ${runs} rolled back`);
  console.log(`  seconds from the update to the rollback: ${spread(summarize(seconds))}, aim 5`);
  console.log(`  clients saw ${failures.length} of ${sent} GETs fail`);
  for (const failure of failures.slice(0, 3)) console.log(`  ${failure}`);
}

async function failSome(cluster: TestCluster, runs: number): Promise<void> {
  const service = await new CanaryService(cluster, 'flaky', { replicas: 3 }).create();
  const stop = service.load(rate);
  for (let run = 0; run < runs; run++) {
    const startMs = performance.now();
    await service.update('DEMO_FAIL_PERCENT=5');
    const { state, steps } = await service.ended();
    const seconds = ((performance.now() - startMs) / 1000).toFixed(0);
    console.log(`5% fail: ${state} in step ${steps.length} after ${seconds} s (${steps.at(-1)?.reason})`);
  }
  const { sent, failures } = await stop();
  console.log(`5% fail: clients saw ${failures.length} of ${sent} GETs fail`);
  for (const failure of failures.slice(0, 3)) console.log(`  ${failure}`);
}

async function quietService(cluster: TestCluster, stepTime: string): Promise<void> {
  const options = { replicas: 1, settings: { 'step-time': stepTime } };
  const service = await new CanaryService(cluster, 'quiet', options).create();
  const stop = service.load(1 / 60, backgroundErrors);
  await service.update();
  const { state, steps } = await service.ended();
  await stop();
  console.log(`one request a minute: ${state} (${steps.map(({ verdict }) => verdict).join(', ')})`);
}

/** A hundred rollouts with the default step time would take hours. `simulate` covers those. */
async function goodVersions(cluster: TestCluster, size: { services: number; rounds: number }): Promise<void> {
  const options = { replicas: 1, settings: { 'step-time': '4s' } };
  const rollouts = await Promise.all(
    Array.from({ length: size.services }, async (_, index) => {
      const service = await new CanaryService(cluster, `good${index}`, options).create();
      const stop = service.load(rate, backgroundErrors);
      const ended = [];
      for (let round = 0; round < size.rounds; round++) {
        await service.update();
        ended.push(await service.ended());
      }
      await stop();
      return ended;
    }),
  );
  const failed = rollouts.flat().filter(({ state }) => state !== 'completed');
  console.log(
    `good version, 0.5% errors, steps of 4 s: ${failed.length} of ${rollouts.flat().length} rolled back`,
  );
  for (const { message } of failed) console.log(`  ${message}`);
}

function simulate(runs: number): void {
  for (const errors of [backgroundErrors, 0.05]) {
    const steps = Array.from({ length: runs }, (_, seed) =>
      runCanary(seed + 1, { requestsPerSecond: rate, errors: { old: backgroundErrors, new: errors } }),
    );
    const count = (step: number): number => steps.filter((each) => each === step).length;
    console.log(
      `simulated, default steps, ${100 * errors}% errors against 0.5%: of ${runs} runs, ${count(1)} rolled back in step 1 and ${count(2)} in step 2`,
    );
  }
}

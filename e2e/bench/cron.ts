/** `npm run bench -- cron`: a job scheduled every second, while the leader is killed ten times. Fails unless every second has one record. */
import type { Operations } from '#libs/api-client';
import { setTimeout as sleep } from 'node:timers/promises';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, TestCluster } from '../harness/cluster.js';
import { machineLoad, spread, summarize } from './figures.js';

type Run = Operations['listCronRuns']['response']['items'][number];

const managers = [1, 2, 3];

export async function benchCron(isQuick: boolean): Promise<void> {
  const kills = isQuick ? 2 : 10;
  const cluster = new TestCluster('bench-cron', 0, managers.length);
  // Runs are collected throughout the benchmark, because the cluster keeps a limited history.
  const runs = new Map<number, Run>();
  const tasks = new Set<string>();
  const collect = (untilMs: number) =>
    eventually('a record after the kill', 60_000, async () => {
      await sleep(500);
      const { body } = await cluster.ask<{ items: Run[] }>(1, 'GET', '/enxame/v1/cron/tick/runs');
      for (const run of body.items) runs.set(run.number, run);
      for (const { ID } of await cluster.tasks('tick')) tasks.add(ID);
      return Date.parse(body.items[0]!.scheduledAt) >= untilMs;
    });
  try {
    await cluster.up();
    await loadBusybox(cluster);
    // Keep every task, so that the tasks can be counted against the records.
    await cluster.docker(['swarm', 'update', '--task-history-limit', '1000']);
    const label = ['--label', 'enxame.cron=* * * * * *'];
    await cluster.docker([
      'service',
      'create',
      '--no-resolve-image',
      '--name',
      'tick',
      ...label,
      busyboxImage,
      'true',
    ]);
    for (let kill = 0; kill < kills; kill++) {
      await cluster.allReachable(managers, managers.length, 90_000);
      const leader = await cluster.leader(managers);
      // The kills fall on different parts of the second, the first right on a scheduled time.
      await sleep(1000 - (Date.now() % 1000) + kill ** 3);
      process.kill(cluster.managerPid(leader), 'SIGKILL');
      await collect(Date.now() + 2000);
    }
    const yearly = ['--label-add', 'enxame.cron=@every 8760h'];
    await cluster.docker(['service', 'update', '--no-resolve-image', ...yearly, 'tick']);
    await eventually(
      'the last run',
      60_000,
      async () => (await collect(0)) && [...runs.values()].every(({ state }) => state !== 'running'),
    );
  } finally {
    await cluster.end();
  }
  report([...runs.values()], { kills, started: tasks.size });
}

function report(runs: readonly Run[], { kills, started }: { kills: number; started: number }): void {
  const seconds = new Set(runs.map(({ scheduledAt }) => Date.parse(scheduledAt) / 1000));
  const span = Math.max(...seconds) - Math.min(...seconds) + 1;
  const ran = runs.filter(({ state }) => state !== 'skipped');
  const [missing, doubled] = [span - seconds.size, runs.length - seconds.size];
  const missed = runs.filter(({ reason }) => reason?.startsWith('missed')).length;
  console.log(
    `${kills} leader kills in ${span} s: ${runs.length} records, ${missing} seconds without one, ${doubled} with two`,
  );
  console.log(
    `${ran.length} runs with ${started} tasks, ${ran.filter(({ state }) => state === 'succeeded').length} succeeded; ` +
      `${missed} skipped without a leader, ${runs.length - ran.length - missed} for overlap`,
  );
  const lateMs = ran.map(({ scheduledAt, startedAt }) => Date.parse(startedAt!) - Date.parse(scheduledAt));
  console.log(
    `from the scheduled time to the record, ms: ${spread(summarize(lateMs))}; load ${machineLoad()}`,
  );
  if (missing > 0 || doubled > 0 || started !== ran.length) process.exitCode = 1;
}

/** `npm run bench -- standby`: what a round costs if nothing has changed, what a standby costs PostgreSQL, and how long a drain interrupts it. */
import type { Operations } from '#libs/api-client';
import { formatBytes } from '#libs/model';
import { readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, readProcessFile, run, TestCluster } from '../harness/cluster.js';
import { RecordingClient } from '../harness/postgres.js';
import { machineLoad, spread, summarize } from './figures.js';
import { check, longestGapSeconds, pgbench, startDatabase } from './volume-move.js';

type Standby = Operations['listVolumeStandbys']['response']['standbys'][number];

const waitMs = 1_800_000;
const aimSeconds = 3;

/** Waits for a copy from after this moment. */
function nextCopy(cluster: TestCluster, sinceMs = Date.now()): Promise<Standby> {
  return eventually('a round', waitMs, async () => {
    const { body } = await cluster.ask<{ standbys: Standby[] }>(1, 'GET', '/enxame/v1/volume-standbys');
    return body.standbys.find(({ copiedAt = '' }) => Date.parse(copiedAt) > sinceMs);
  });
}

const setLabel = (cluster: TestCluster, interval: string): Promise<string> =>
  cluster.docker([
    'service',
    'update',
    '-d',
    '--no-resolve-image',
    `--label-add=enxame.standby=${interval}`,
    'db',
  ]);

/** ENXAME_STANDBY_MB sets the size of the files that do not change. */
export async function benchStandby(isQuick: boolean): Promise<void> {
  const cluster = new TestCluster('bench-standby');
  await cluster.up();
  const client = new RecordingClient(cluster.addressOf(1), (program, ...args) => run(program, args));
  try {
    await startDatabase(cluster, client, isQuick ? 1 : 68);
    const size = formatBytes(Number(await client.query("select pg_database_size('postgres')")));
    console.log(`A standby of PostgreSQL with ${size} (load ${machineLoad()})`);
    await measureCost(cluster, client, isQuick);
    const home = await measureDrains(cluster, client, isQuick);
    await measureUnchanged(cluster, home, Number(process.env.ENXAME_STANDBY_MB ?? (isQuick ? 100 : 10_000)));
  } finally {
    await client.stop();
    await cluster.end();
  }
}

/** Each run lasts one interval, so it contains one round. Both nodes share this machine's processors and disk. */
async function measureCost(cluster: TestCluster, client: RecordingClient, isQuick: boolean): Promise<void> {
  const seconds = isQuick ? 5 : 60;
  const rate = async (): Promise<number> =>
    Number(/tps = ([\d.]+)/.exec((await pgbench(client.host, `-n -c 4 -T ${seconds}`)).stdout)?.[1]);
  const ratios: number[] = [];
  const pausesMs: number[] = [];
  for (let pair = 0; pair < (isQuick ? 1 : 3); pair++) {
    await setLabel(cluster, '1s');
    await nextCopy(cluster);
    await setLabel(cluster, `${seconds}s`);
    const withRounds = await rate();
    pausesMs.push((await nextCopy(cluster, Date.now() - seconds * 1_000)).pauseMs!);
    await setLabel(cluster, '24h');
    ratios.push(withRounds / (await rate()));
  }
  console.log(
    `  pgbench with a round every ${seconds} s, as a share of none: ${spread(summarize(ratios))}; aim: over 0.9`,
  );
  console.log(`  pause in ms: ${spread(summarize(pausesMs))}`);
}

/** Returns the number of the last home. */
async function measureDrains(
  cluster: TestCluster,
  client: RecordingClient,
  isQuick: boolean,
): Promise<number> {
  const load = new AbortController();
  const keepBusy = async (): Promise<void> => {
    while (!load.signal.aborted) await pgbench(client.host, '-n -c 4 -R 300 -T 10').then(() => sleep(200));
  };
  const busy = keepBusy();
  const gaps: number[] = [];
  let home = 2;
  client.start();
  try {
    await setLabel(cluster, '10s');
    for (let count = 0; count < (isQuick ? 1 : 3); count++, home = 5 - home) {
      const set = (availability: string) =>
        cluster.docker(['node', 'update', '--availability', availability, `node-${home}`]);
      const hasMoved = async (): Promise<boolean> => (await nextCopy(cluster, 0)).home === `node-${5 - home}`;
      await nextCopy(cluster);
      gaps.push(
        await longestGapSeconds(client, () =>
          set('drain').then(() => eventually('the new home', waitMs, hasMoved)),
        ),
      );
      await set('active');
    }
  } finally {
    load.abort();
    await Promise.all([busy, client.stop()]);
  }
  const lost = await client.lost();
  if (lost.length > 0) throw new Error(`${lost.length} acknowledged rows are lost`);
  const summary = summarize(gaps);
  console.log(
    `  interruption by a drain in s, at 300 transactions per second: ${spread(summary)}; aim: under ${aimSeconds}${summary.median < aimSeconds ? '' : ' (not met)'}`,
  );
  console.log(`  all ${client.acknowledged} acknowledged rows are there`);
  return home;
}

/** Measures before and after the volume grows, so that the memory can be compared. */
async function measureUnchanged(cluster: TestCluster, home: number, megabytes: number): Promise<void> {
  const volumes = `${cluster.stateDir}/node-${home}/volumes`;
  const figure = (pid: number, file: string, key: string): number => {
    const [, value] = new RegExp(`${key}:\\s*(\\d+)`).exec(readProcessFile(pid, file)) ?? [];
    if (value === undefined) throw new Error(`cannot read ${key} of process ${pid}`);
    return Number(value);
  };
  const memory = (pid: number, key: string): string => formatBytes(figure(pid, 'status', key) * 1_024);
  const measure = async (subject: string): Promise<void> => {
    // A file is read once more if it changed within seconds before a round.
    await nextCopy(cluster, Date.now() + 5_000);
    await nextCopy(cluster);
    const sender = Number(
      readdirSync('/proc').find((each) =>
        readProcessFile(Number(each), 'cmdline').includes(`\0${volumes}/.standbys\0`),
      ),
    );
    const readBefore = figure(sender, 'io', 'rchar');
    const { sentBytes } = await nextCopy(cluster);
    const readBytes = figure(sender, 'io', 'rchar') - readBefore;
    const agents = [home, 5 - home].map((node) => memory(cluster.agentPid(node), 'VmHWM'));
    console.log(
      `  a round without changes, ${subject}: reads ${formatBytes(readBytes)} of files and sends ${formatBytes(sentBytes!)}; aim: under 1 % of the volume`,
    );
    console.log(
      `    the sender has ${memory(sender, 'RssAnon')} of memory of its own, and the two agents have had at most ${agents.join(' and ')}`,
    );
  };
  await cluster.scale('db', 0);
  await setLabel(cluster, '2s');
  await measure('with the database alone');
  await setLabel(cluster, '24h');
  const fill = `head -c ${megabytes}000000 /dev/urandom | split -b 10000000 -a 4 - ${volumes}/rows/_data/file-`;
  check(await run('sh', ['-c', fill], { timeoutMs: waitMs }));
  await setLabel(cluster, '2s');
  await measure(`with ${formatBytes(megabytes * 1e6)} more`);
}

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

/**
 * A run lasts one interval. Every second run contains one whole round, and is compared with the runs before and after it,
 * because the rate drifts. Both nodes share this machine's processors and disk.
 */
async function measureCost(cluster: TestCluster, client: RecordingClient, isQuick: boolean): Promise<void> {
  const seconds = isQuick ? 10 : 60;
  const rate = async (): Promise<number> =>
    Number(/tps = ([\d.]+)/.exec((await pgbench(client.host, `-n -c 4 -T ${seconds}`)).stdout)?.[1]);
  const round = async (): Promise<Standby> => {
    const sinceMs = Date.now();
    await setLabel(cluster, `${seconds}s`);
    const standby = await nextCopy(cluster, sinceMs);
    await setLabel(cluster, '24h');
    return standby;
  };
  const ratios: number[] = [];
  const pausesMs: number[] = [];
  await round();
  let before = await rate();
  for (let count = 0; count < (isQuick ? 1 : 3); count++) {
    const [withRound, { pauseMs }] = await Promise.all([rate(), round()]);
    const after = await rate();
    ratios.push((200 * withRound) / (before + after));
    pausesMs.push(pauseMs!);
    before = after;
  }
  console.log(
    `  pgbench with a round every ${seconds} s, in % of none: ${spread(summarize(ratios))}; aim: over 90`,
  );
  console.log(`  pause in ms: ${spread(summarize(pausesMs))}`);
}

/** Divides the longest time without a new row, since `sinceMs`, at the events of the two containers. */
async function profileOf(cluster: TestCluster, client: RecordingClient, sinceMs: number): Promise<string> {
  const times = [...client.times.values()].filter((atMs) => atMs > sinceMs);
  const [gap] = times
    .slice(1)
    .map((toMs, index) => ({ fromMs: times[index]!, toMs }))
    .sort((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs));
  const period = [`--since=${sinceMs / 1_000}`, `--until=${Date.now() / 1_000}`];
  const events = await cluster.docker(['events', ...period, '--format={{.Action}} {{.TimeNano}}']);
  const timeOf = (action: string): number =>
    Number(new RegExp(`^${action} (\\d+)`, 'm').exec(events)?.[1]) / 1e6;
  const ends = {
    'open connections end': timeOf('kill'),
    'the server stops': timeOf('die'),
    'the last changes and the promotion': timeOf('start'),
    'the start, until the first row': gap!.toMs,
  };
  const starts = [gap!.fromMs, ...Object.values(ends)];
  return Object.entries(ends)
    .map(([step, endMs], index) => `${step} ${Math.round(endMs - starts[index]!)} ms`)
    .join('; ');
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
      const sinceMs = Date.now();
      gaps.push(
        await longestGapSeconds(client, () =>
          set('drain').then(() => eventually('the new home', waitMs, hasMoved)),
        ),
      );
      console.log(`    ${await profileOf(cluster, client, sinceMs)}`);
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
        readProcessFile(Number(each), 'cmdline').includes(`\0${volumes}\0rows\0`),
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

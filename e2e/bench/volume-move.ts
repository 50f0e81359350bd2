/** Measures how long a busy PostgreSQL accepts no new clients while its volume moves between two workers. */
import { formatBytes } from '#libs/model';
import { readdirSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';
import { postgresChanges, postgresRoot, RecordingClient } from '../harness/postgres.js';
import { machineLoad, spread, summarize } from './figures.js';

const tools = fileURLToPath(new URL('../../../build/tools/psql', import.meta.url));
const timeoutMs = 600_000;
const aimSeconds = 5;

export function pgbench(host: string, options: string): Promise<CommandResult> {
  const [version] = readdirSync(`${tools}/usr/lib/postgresql`);
  const env = {
    LD_LIBRARY_PATH: `${tools}/usr/lib/x86_64-linux-gnu`,
    PGHOST: host,
    PGUSER: 'postgres',
    PGCONNECT_TIMEOUT: '2',
  };
  return run(`${tools}/usr/lib/postgresql/${version}/bin/pgbench`, options.split(' '), { env, timeoutMs });
}

export function check({ code, stderr }: CommandResult): void {
  if (code !== 0) throw new Error(stderr);
}

export async function benchVolumeMove(isQuick: boolean): Promise<void> {
  const cluster = new TestCluster('bench-move');
  await cluster.up();
  const client = new RecordingClient(cluster.addressOf(1), (program, ...args) => run(program, args));
  const load = new AbortController();
  const keepBusy = async (): Promise<void> => {
    while (!load.signal.aborted) await pgbench(client.host, '-n -c 4 -R 300 -T 10').then(() => sleep(200));
  };
  try {
    await startDatabase(cluster, client, isQuick ? 3 : 68);
    const size = formatBytes(Number(await client.query("select pg_database_size('postgres')")));
    void keepBusy();
    client.start();
    const gaps: number[] = [];
    for (const node of isQuick ? [3, 2] : [3, 2, 3]) gaps.push(await measureMove(cluster, client, node));
    const lost = await client.lost();
    if (lost.length > 0) throw new Error(`${lost.length} acknowledged rows are lost`);
    const summary = summarize(gaps);
    console.log(
      `Moving PostgreSQL with ${size}, asked for 300 transactions per second (load ${machineLoad()})`,
    );
    console.log(
      `  interruption in s: ${spread(summary)}; aim: under ${aimSeconds}${summary.median < aimSeconds ? '' : ' (not met)'}`,
    );
    console.log(`  all ${client.acknowledged} acknowledged rows are there`);
  } finally {
    load.abort();
    await client.stop();
    await cluster.end();
  }
}

export async function startDatabase(
  cluster: TestCluster,
  client: RecordingClient,
  scale: number,
): Promise<void> {
  const image = `${cluster.stateDir}/postgres.tar`;
  writeFileSync(image, postgresRoot());
  const script = `docker import ${postgresChanges} ${image} enxame/postgres:1
    for node in node-1 node-3; do docker node update --availability pause $node; done
    docker service create -d --no-resolve-image --name db -l enxame.volumes=pinned --mount src=rows,dst=/data -p 5432:5432 --stop-grace-period 1m enxame/postgres:1`;
  check(await run('sh', ['-ec', script], { env: cluster.dockerEnvironment(), timeoutMs }));
  await eventually('the database', 120_000, () => client.query('select 1'));
  await cluster.docker(['node', 'update', '--availability', 'active', 'node-3']);
  check(await pgbench(client.host, `-i -I dtGvp -s ${scale}`));
  await client.query('checkpoint');
}

/** Returns the longest time without an acknowledged row during `work`, and until rows are written again. */
export async function longestGapSeconds(
  client: RecordingClient,
  work: () => Promise<unknown>,
): Promise<number> {
  const untilNewRows = (from = client.acknowledged) =>
    eventually('new rows', 120_000, async () => client.acknowledged > from + 20);
  await untilNewRows();
  let [count, lastMs, gapMs] = [client.acknowledged, performance.now(), 0];
  const timer = setInterval(() => {
    gapMs = Math.max(gapMs, performance.now() - lastMs);
    if (client.acknowledged > count) [count, lastMs] = [client.acknowledged, performance.now()];
  }, 20).unref();
  await work();
  await untilNewRows();
  clearInterval(timer);
  return gapMs / 1_000;
}

async function measureMove(cluster: TestCluster, client: RecordingClient, node: number): Promise<number> {
  const move = [enxameMain, 'volume', 'move', 'rows', '--to', `node-${node}`];
  const env = cluster.dockerEnvironment();
  const seconds = await longestGapSeconds(client, () =>
    run(process.execPath, move, { env, timeoutMs }).then(check),
  );
  for (const command of ['container prune -f', 'volume rm rows'])
    await cluster.docker(command.split(' '), { node: 5 - node });
  return seconds;
}

/**
 * `npm run bench -- build`: builds a Dockerfile of ten steps, two of them `RUN`, with the classic builder and with
 * buildx. Compares with dockerd.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { busyboxArchive, busyboxImage } from '../harness/busybox-image.js';
import { configWithPlugins, missing } from '../harness/clients.js';
import { run, TestCluster } from '../harness/cluster.js';
import { DockerdPeer } from './dockerd.js';
import { printTable, summarize, type Row } from './figures.js';

const uncachedRuns = 5;
const cachedRuns = 10;
const files = 20;

interface Builder {
  name: string;
  /** Target speedups over dockerd. With buildx, most of a build's time is spent in the plugin itself. */
  aims: { uncached: number; cached: number };
  /** The arguments for `docker`. */
  command: readonly string[];
  env: Record<string, string>;
}

const dockerfile = `FROM ${busyboxImage}
ENV KIND=bench
WORKDIR /app
COPY one /app/one
RUN echo built > built && ls /app/one > list
COPY two /app/two
RUN cat /app/two/* > all
EXPOSE 80
LABEL kind=bench
CMD ["sh"]
`;

export async function benchBuild(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'enxame-bench-'));
  const cluster = new TestCluster('bench', 0);
  const dockerd = new DockerdPeer();
  try {
    await Promise.all([cluster.up(), dockerd.start()]);
    writeFileSync(join(folder, 'busybox.tar'), await busyboxArchive());
    const context = join(folder, 'context');
    for (const name of ['one', 'two']) {
      mkdirSync(join(context, name), { recursive: true });
      for (let i = 0; i < files; i++)
        writeFileSync(join(context, name, `file-${i}`), `${name} ${i}\n`.repeat(100));
    }
    writeFileSync(join(context, 'Dockerfile'), dockerfile);
    const image = join(folder, 'busybox.tar');
    for (const socket of [cluster.socket, dockerd.socket]) {
      const loaded = await run('docker', ['load', '-q', '-i', image], {
        env: { DOCKER_HOST: `unix://${socket}` },
      });
      if (loaded.code !== 0) throw new Error(`docker load: ${loaded.stderr}`);
    }
    const rows: Row[] = [];
    const measured = buildersIn(folder).flatMap((builder) => [
      { builder, figure: 'uncached', args: ['--no-cache'], runs: uncachedRuns, aim: builder.aims.uncached },
      { builder, figure: 'cached', args: [], runs: cachedRuns, aim: builder.aims.cached },
    ]);
    for (const { builder, figure, args, runs, aim } of measured) {
      const command = [...builder.command, ...args, '-t', 'bench/built:1', context];
      const ours = summarize(await timedBuilds(cluster.socket, { ...builder, command }, runs));
      const theirs = summarize(await timedBuilds(dockerd.socket, { ...builder, command }, runs));
      rows.push({
        figure: `${builder.name}, 10 steps, ${figure}, median`,
        unit: 's',
        ours: ours.median,
        peer: 'dockerd',
        theirs: theirs.median,
        aim: `${aim}x`,
        met: theirs.median / ours.median >= aim,
      });
    }
    console.log(`load ${loadavg()[0]?.toFixed(1)}`);
    printTable('Building', rows);
  } finally {
    rmSync(folder, { recursive: true, force: true });
    const endings = await Promise.allSettled([dockerd.stop(), cluster.end()]);
    for (const ending of endings) if (ending.status === 'rejected') console.error(ending.reason);
  }
}

function buildersIn(folder: string): Builder[] {
  const classic = {
    name: 'classic builder',
    command: ['build'],
    env: { DOCKER_BUILDKIT: '0' },
    aims: { uncached: 3, cached: 2 },
  };
  const why = missing('cli-plugins');
  if (why !== undefined) {
    console.log(`without buildx: ${why}`);
    return [classic];
  }
  const config = configWithPlugins(folder);
  return [
    classic,
    {
      name: 'buildx',
      command: ['--config', config, 'buildx', 'build'],
      env: {},
      aims: { uncached: 1, cached: 1 },
    },
  ];
}

/** Returns the duration of each build in seconds, as the CLI sees it. An extra warm-up build runs first. */
async function timedBuilds(socket: string, { command, env }: Builder, runs: number): Promise<number[]> {
  const samples: number[] = [];
  for (let i = 0; i <= runs; i++) {
    const startedAt = performance.now();
    const built = await run('docker', command, {
      env: { DOCKER_HOST: `unix://${socket}`, DOCKER_CLI_HINTS: 'false', ...env },
    });
    if (i > 0) samples.push((performance.now() - startedAt) / 1000);
    if (built.code !== 0) throw new Error(`docker ${command.join(' ')}: ${built.stderr}${built.stdout}`);
  }
  return samples;
}

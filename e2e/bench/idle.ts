/** `npm run bench -- idle`: what a one-node cluster with one route costs while nothing happens, beside dockerd in swarm mode. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { enxameMain, eventually, readProcessFile, run, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { DockerdPeer } from './dockerd.js';
import { machineLoad, printTable, summarize, type Row } from './figures.js';

const ticksPerSecond = 100;
const pageMb = 4096 / 1e6;

interface Usage {
  pid: string;
  parent: string;
  command: string;
  /** Includes the CPU time of its children that have exited. */
  cpuSeconds: number;
  rssMb: number;
}

function readUsage(pid: string): Usage[] {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/^.*\) /, '')
      .split(' ');
    const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
    const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
    return [
      {
        pid,
        parent: fields[1]!,
        command,
        cpuSeconds: ticks / ticksPerSecond,
        rssMb: Number(fields[21]) * pageMb,
      },
    ];
  } catch {
    // The process has exited.
    return [];
  }
}

/** The processes whose command line names the directory, with their descendants. */
function processesOf(directory: string): Usage[] {
  const all = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap(readUsage);
  const found = new Set(all.filter(({ command }) => command.includes(directory)));
  for (const { pid } of found) for (const child of all) if (child.parent === pid) found.add(child);
  return [...found];
}

async function watch(
  directory: string,
  seconds: number,
): Promise<Record<'percent' | 'rssMb' | 'pssMb', number>> {
  const before = new Map(processesOf(directory).map(({ pid, cpuSeconds }) => [pid, cpuSeconds]));
  await delay(seconds * 1000);
  const total = { percent: 0, rssMb: 0, pssMb: 0 };
  for (const { pid, command, cpuSeconds, rssMb } of processesOf(directory)) {
    const percent = (100 * (cpuSeconds - (before.get(pid) ?? 0))) / seconds;
    console.log(
      `  ${percent.toFixed(2)} %  ${rssMb.toFixed(0)} MB  ${command.replace(/\S*\/| --\S+/g, '').slice(0, 50)}`,
    );
    total.percent += percent;
    total.rssMb += rssMb;
    const [, pssKiB = 0] = /^Pss: +(\d+)/m.exec(readProcessFile(Number(pid), 'smaps_rollup')) ?? [];
    total.pssMb += (Number(pssKiB) * 1024) / 1e6;
  }
  return total;
}

async function commandCpuSeconds(socket: string, ...command: string[]): Promise<number> {
  const env = { DOCKER_HOST: `unix://${socket}`, TIMEFORMAT: '%U %S', LC_ALL: 'C' };
  const samples: number[] = [];
  for (let count = 0; count < 9; count++) {
    const { stderr } = await run('bash', ['-c', 'time "$@"', 'bash', ...command], { env });
    const [user = Number.NaN, system = Number.NaN] = stderr.split(' ').map(Number);
    if (Number.isNaN(user + system)) throw new Error(`${command.join(' ')}: ${stderr}`);
    samples.push(user + system);
  }
  return summarize(samples).median;
}

function row(figure: string, unit: string, ours: number, theirs: number, limit: number): Row {
  return { figure, unit, ours, peer: 'Docker', theirs, aim: `under ${limit} ${unit}`, met: ours < limit };
}

export async function benchIdle(isQuick: boolean): Promise<void> {
  const seconds = isQuick ? 20 : 120;
  const cluster = new TestCluster('bench-idle', 0);
  const dockerd = new DockerdPeer();
  const load = ['load', '-q', '-i', cluster.demoImage('1')];
  const create = [
    'service',
    'create',
    '-d',
    '--no-resolve-image',
    '--no-healthcheck',
    '--name',
    'web',
    '-l',
    'enxame.http=web.localhost',
    'enxame/demo:1',
  ];
  try {
    // The heartbeat period of an installed node and of dockerd. A local cluster's default is shorter.
    await Promise.all([
      cluster.up(['--heartbeat-ms', '5000']),
      dockerd.start().then(() => dockerd.initSwarm()),
    ]);
    for (const command of [load, create])
      await Promise.all([cluster.docker(command), dockerd.docker(command)]);
    await new GatewayClient(cluster).until('https://web.localhost/', 200);
    await eventually("dockerd's task", async () => (await dockerd.docker(['ps', '-q'])).stdout !== '');
    // Both engines take a while to release the memory that they used at startup.
    await delay(seconds * 1000);
    const [ours, theirs] = await Promise.all([
      watch(`/enxame/${cluster.name}/`, seconds),
      watch(dirname(dockerd.socket), seconds),
    ]);
    const status = await commandCpuSeconds(
      cluster.socket,
      process.execPath,
      ...process.execArgv,
      enxameMain,
      'status',
    );
    const list = await commandCpuSeconds(dockerd.socket, 'docker', 'service', 'ls');
    printTable(`Idle on Node.js ${process.versions.node}, load ${machineLoad()}`, [
      row('CPU', '% of a core', ours.percent, theirs.percent, 0.5),
      row('memory (RSS)', 'MB', ours.rssMb, theirs.rssMb, 200),
      row('memory with shared pages divided among their users (PSS)', 'MB', ours.pssMb, theirs.pssMb, 200),
      row('CPU of enxame status, and of docker service ls', 's', status, list, 0.15),
    ]);
  } finally {
    await dockerd.stop().finally(() => cluster.end());
  }
}

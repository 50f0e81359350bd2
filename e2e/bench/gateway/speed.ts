/**
 * `npm run bench -- gateway-speed`: requests per CPU-second of the gateway, plain HAProxy and Traefik, with 10 to 10,000 routes. All
 * three run on one node and send to the same task. The gateway's CPU time includes the agent's, which counts the requests.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, readProcessFile, run, TestCluster } from '../../harness/cluster.js';
import { GatewayClient } from '../../harness/gateway.js';
import { machineLoad, printTable, summarize, type Row } from '../figures.js';
import { startHaproxy, startTraefik, writeCertificate, type Peer } from './peers.js';
import { printRecoveryTimes } from './recovery.js';

const node = 2;
const host = 'web.localhost';
const routesPerService = 100;
const protocols = { 'HTTP/1.1': ['--h1', '-c', '64'], 'HTTP/2': ['-c', '8', '-m', '8'] };
const aims: Record<string, number> = { 'plain HAProxy': 0.8, Traefik: 3 };
const warmUpRequests = 3_000;
const runMs = 4_000;
/** The unit of the CPU times in `/proc/PID/stat`. */
const ticksPerSecond = 100;

export async function benchGatewaySpeed(isQuick: boolean): Promise<void> {
  const cluster = new TestCluster('bench-gateway-speed', 1);
  const gateway = new GatewayClient(cluster);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-gateway-bench-'));
  const hosts = [host];
  try {
    await cluster.up();
    await cluster.loadDemo();
    await writeCertificate(folder);
    const target = await createService(cluster);
    for (const count of isQuick ? [10, 1_000] : [10, 1_000, 10_000]) {
      await addRoutes(cluster, hosts, count);
      await gateway.until(`https://${hosts.at(-1)}/`, 503, { node });
      await gateway.until(`https://${host}/`, 200, { node });
      await untilIdle(cluster);
      const options = {
        folder,
        namespace: `--net=/run/netns/enxame-${cluster.name}-node-${node}`,
        hosts,
        target,
      };
      const peers = [startHaproxy(options), await startTraefik(options)].filter((peer) => peer !== undefined);
      try {
        printTable(`${count} routes (load ${machineLoad()})`, await compare(cluster, peers, isQuick));
      } finally {
        for (const peer of peers) peer.process.kill('SIGKILL');
      }
      await printRecoveryTimes(cluster, { service: 'web', host, nodes: [node], rounds: isQuick ? 1 : 3 });
    }
  } finally {
    await cluster.end();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Creates the service, and returns the address and port of its task. */
async function createService(cluster: TestCluster): Promise<string> {
  await cluster.docker(['node', 'update', '--label-add', 'enxame.gateway=true', `node-${node}`]);
  await cluster.ask(1, 'PATCH', '/enxame/v1/gateway', { body: { traefikLabels: true } });
  const options = `--name web --label enxame.http=${host} --constraint node.hostname==node-${node}`;
  await cluster.docker(`service create --detach --no-resolve-image ${options} enxame/demo:1`.split(' '));
  const [task] = await cluster.allRunning('web', 1);
  const format = '{{index (index .NetworksAttachments 0).Addresses 0}}';
  return `${(await cluster.docker(['inspect', '--format', format, task!.ID])).split('/')[0]}:8080`;
}

/** Each further route has its own name, certificate and backend, but no task. */
async function addRoutes(cluster: TestCluster, hosts: string[], count: number): Promise<void> {
  while (hosts.length < count) {
    const Name = `sites${hosts.length}`;
    const Labels: Record<string, string> = {
      'traefik.enable': 'true',
      [`traefik.http.services.${Name}.loadbalancer.server.port`]: '8080',
    };
    for (let left = Math.min(routesPerService, count - hosts.length); left > 0; left--) {
      const router = `site${hosts.length}`;
      hosts.push(`${router}.localhost`);
      Labels[`traefik.http.routers.${router}.rule`] = `Host(\`${router}.localhost\`)`;
      Labels[`traefik.http.routers.${router}.tls`] = 'true';
    }
    const TaskTemplate = { ContainerSpec: { Image: 'enxame/demo:1' } };
    const body = { Name, Labels, TaskTemplate, Mode: { Replicated: { Replicas: 0 } } };
    const answer = await cluster.ask(1, 'POST', '/services/create', { body });
    if (answer.status !== 201) throw new Error(`cannot create ${Name}: ${JSON.stringify(answer.body)}`);
  }
}

/** Waits until the certificates of all routes have been issued and loaded. */
async function untilIdle(cluster: TestCluster): Promise<void> {
  const pids = [cluster.managerPid(1), cluster.agentPid(node)];
  await eventually('an idle cluster', 300_000, async () => {
    const before = cpuSeconds(pids);
    await sleep(2_000);
    return cpuSeconds(pids) - before < 0.15;
  });
}

async function compare(cluster: TestCluster, peers: readonly Peer[], isQuick: boolean): Promise<Row[]> {
  const address = cluster.addressOf(node);
  const { workers } = new GatewayClient(cluster).processes(node);
  const agent = cluster.agentPid(node);
  const proxies = [
    { port: 443, pids: [...workers, agent] },
    ...peers.map(({ port, process }) => ({ port, pids: [process.pid!] })),
  ];
  const rows: Row[] = [];
  for (const [protocol, options] of Object.entries(protocols)) {
    const send = (port: number, count: number): Promise<number> =>
      h2load([...options, '-n', String(count)], `${address}:${port}`);
    // Each run sends a fixed number of requests, because h2load sometimes hangs at the end of a timed run.
    const counts: number[] = [];
    for (const { port } of proxies) {
      await eventually(`port ${port}`, 120_000, () => send(port, 64));
      const startedAtMs = performance.now();
      await send(port, warmUpRequests);
      counts.push(
        Math.max(warmUpRequests, Math.round((warmUpRequests * runMs) / (performance.now() - startedAtMs))),
      );
    }
    const rates = proxies.map((): number[] => []);
    for (let round = 0; round < (isQuick ? 1 : 3); round++) {
      for (const [index, { port, pids }] of proxies.entries()) {
        const before = cpuSeconds(pids);
        const requests = await send(port, counts[index]!);
        // Give the agent time to read the last log lines.
        await sleep(200);
        rates[index]!.push(requests / (cpuSeconds(pids) - before));
      }
    }
    const [ours = 0, ...others] = rates.map((samples) => summarize(samples).median);
    for (const [index, { name }] of peers.entries()) {
      const [theirs, aim] = [others[index]!, aims[name]!];
      const met = ours >= aim * theirs;
      rows.push({
        figure: protocol,
        unit: 'requests per CPU-second',
        ours,
        peer: name,
        theirs,
        more: true,
        aim: `${aim}x`,
        met,
      });
    }
  }
  return rows;
}

/** Returns the number of responses. Throws unless all of them are 2xx. */
async function h2load(options: readonly string[], target: string): Promise<number> {
  const { stdout, stderr } = await run('h2load', [
    ...options,
    `--connect-to=${target}`,
    `https://${host}/json`,
  ]);
  const [, good = '0'] = /status codes: (\d+) 2xx, 0 3xx, 0 4xx, 0 5xx/.exec(stdout) ?? [];
  if (good === '0') throw new Error(`h2load ${target}: ${stdout.slice(-600)}${stderr}`);
  return Number(good);
}

function cpuSeconds(pids: readonly number[]): number {
  const ticks = pids.map((pid) => {
    const fields = readProcessFile(pid, 'stat').split(') ')[1]?.split(' ') ?? [];
    return Number(fields[11] ?? 0) + Number(fields[12] ?? 0);
  });
  return ticks.reduce((sum, each) => sum + each, 0) / ticksPerSecond;
}

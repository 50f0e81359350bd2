/**
 * `npm run bench -- balance`: the throughput that an external client gets through a published port, as a share of what
 * it gets from the same program running directly on the node. Compares with HAProxy and dockerd's published port.
 * `BALANCE=10,10000` sets the numbers of services in the cluster. The additional services also publish a port, and
 * their tasks are on simulated nodes. `NODES=2000` sets the number of simulated nodes, and `ROUNDS=7` that of the runs.
 */
import { findHaproxy } from '#libs/configuration';
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { demoImages, eventually, TestCluster } from '../harness/cluster.js';
import { OutsideClient } from '../harness/outside-client.js';
import { call } from './api-call.js';
import { bareAddresses, BareWays } from './bare-ways.js';
import { DockerdPeer } from './dockerd.js';
import { machineLoad, summarize } from './figures.js';
import { machineIsIdle } from './idle-machine.js';
import { placeOf, SimulatedNodes } from './scale/simulated-nodes.js';
import { forEachOf } from './scale/workloads.js';

const serviceCountsDefault = '10,10000';
const rounds = Number(process.env['ROUNDS'] ?? 7);
const connections = 32;
const seconds = 2;
const [publishedPort, haproxyPort, localPort, ownPort] = [18_080, 18_081, 18_082, 8_080];
const archive = join(demoImages, 'enxame-demo-1.tar');
const others = { nodes: Number(process.env['NODES'] ?? 10), replicas: 3, waitMs: 10 * 60_000 };
/** From the address block for benchmarks (RFC 2544). Real nodes add routes to it, but send nothing there. */
const simulatedSubnet = '198.19';
const nowhere = ['unreachable', `${simulatedSubnet}.0.0/16`];
/** The machine is never completely idle, because the nodes keep sending heartbeats. */
const busyShareMax = 0.05 + Math.min(0.2, others.nodes / 10_000);
/**
 * The nodes are connected by a bridge on the first node. With this setting on, that node's firewall would see the
 * traffic between the other nodes, and would see its own packets twice.
 */
const wireFirewall = '/proc/sys/net/bridge/bridge-nf-call-iptables';

export async function benchBalance(): Promise<void> {
  const counts = (process.env['BALANCE'] ?? serviceCountsDefault).split(',').map(Number);
  const cluster = new TestCluster('bench-balance', 1, 1);
  const dockerd = new DockerdPeer();
  const bare = new BareWays();
  const nodes = new SimulatedNodes();
  const folder = mkdtempSync(join(tmpdir(), 'enxame-bench-'));
  let haproxy: ChildProcess | undefined;
  let client: OutsideClient | undefined;
  const wireFirewallBefore = existsSync(wireFirewall) ? readFileSync(wireFirewall) : undefined;
  try {
    if (wireFirewallBefore !== undefined) writeFileSync(wireFirewall, '0');
    await Promise.all([cluster.up(['--heartbeat-ms', '5000']), dockerd.start()]);
    await cluster.loadDemo();
    const [first, second] = [cluster.addressOf(1), cluster.addressOf(2)];
    client = new OutsideClient(first);
    await useOwnAddress(client, second);
    await cluster.docker(['run', '-d', '--network', 'host', 'enxame/demo:1']);
    const place = ['--constraint', 'node.hostname==node-1', '-p', `${publishedPort}:${ownPort}`];
    await cluster.docker(['service', 'create', '-d', '--name', 'web', ...place, 'enxame/demo:1']);
    const [task] = await cluster.allRunning('web', 1);
    const everywhere = `--name near --replicas 2 --replicas-max-per-node 1 --label enxame.balance=local -p ${localPort}:${ownPort}`;
    await cluster.docker(['service', 'create', '-d', ...everywhere.split(' '), 'enxame/demo:1']);
    await cluster.allRunning('near', 2);
    const address = '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}';
    const container = task?.Status.ContainerStatus?.ContainerID ?? '';
    const taskAddress = await cluster.docker(['inspect', '--format', address, container]);
    haproxy = startHaproxy(folder, `${taskAddress.trim()}:${ownPort}`);
    const dockerdAddress = await dockerd.joinBridge(first);
    await dockerd.docker(['load', '-q', '-i', archive]);
    await dockerd.docker(['run', '-d', '-p', `${publishedPort}:${ownPort}`, 'enxame/demo:1']);
    await cluster.docker(['cp', `${container}:/demo`, folder]);
    await bare.start(client, join(folder, 'demo'));
    execFileSync('ip', ['route', 'replace', ...nowhere]);
    await nodes.join({ ...(await placeOf(cluster)), subnet: simulatedSubnet }, others.nodes, others.waitMs);
    await joinAgain(cluster, 2);

    const ways = {
      'the node itself': `${first}:${ownPort}`,
      'published port': `${first}:${publishedPort}`,
      'a task on each node, local': `${first}:${localPort}`,
      'bare routing': `${bareAddresses.routed}:${ownPort}`,
      'published port of another node': `${second}:${publishedPort}`,
      'bare routing and VXLAN': `${bareAddresses.passedOn}:${ownPort}`,
      HAProxy: `${first}:${haproxyPort}`,
      "dockerd's published port": `${dockerdAddress}:${publishedPort}`,
    };
    let services = 1;
    for (const count of counts) {
      await createServices(cluster.socket, services, count);
      services = Math.max(services, count);
      await nodes.until(
        'the other services',
        others.waitMs,
        ({ running }) => running >= (services - 1) * others.replicas,
      );
      await machineIsIdle(busyShareMax);
      const { median } = summarize(await publishingTimes(cluster, client));
      console.log(
        `${services} services: a new one answers through another node after ${median.toFixed(0)} ms`,
      );
      await machineIsIdle(busyShareMax);
      for (const isKept of [true, false]) await compare(client, ways, `${services} services`, isKept);
    }
    console.log(`load ${machineLoad()}`);
  } finally {
    spawnSync('ip', ['route', 'del', ...nowhere]);
    haproxy?.kill();
    bare.stop();
    client?.close();
    if (wireFirewallBefore !== undefined) writeFileSync(wireFirewall, wireFirewallBefore);
    rmSync(folder, { recursive: true, force: true });
    await Promise.all([cluster.end(), dockerd.stop(), nodes.stop()]);
  }
}

/** Makes the node leave and rejoin. The node that joined last is the worst case for a lookup among all nodes. */
async function joinAgain(cluster: TestCluster, node: number): Promise<void> {
  const { joinToken, target } = await placeOf(cluster);
  await cluster.docker(['swarm', 'leave'], { node });
  await cluster.docker(['swarm', 'join', '--token', joinToken, target], { node });
}

/**
 * Gives the client a separate source address for the target, so that it looks like another client. A container refuses
 * a source port that it has just served through another node, because the TCP timestamps on the two paths differ.
 */
async function useOwnAddress(client: OutsideClient, target: string): Promise<void> {
  const own = client.address.replace(/\.\d+$/, '.210');
  await client.run('ip', ['addr', 'add', `${own}/24`, 'dev', 'eth0']);
  await client.run('ip', ['route', 'add', `${target}/32`, 'dev', 'eth0', 'src', own]);
}

/** Measures the paths in turns, so that a slow period of the machine affects all of them. */
async function compare(
  client: OutsideClient,
  ways: Record<string, string>,
  when: string,
  isKept: boolean,
): Promise<void> {
  const rates = new Map<string, number[]>(Object.keys(ways).map((way) => [way, []]));
  for (let round = 0; round < rounds; round++) {
    for (const [way, target] of Object.entries(ways))
      rates.get(way)?.push(await rateOf(client, target, isKept));
  }
  const [direct = []] = rates.values();
  console.log(
    `${when}, ${connections} connections, ${isKept ? 'kept alive' : 'a new one for each request'}:`,
  );
  for (const [way, samples] of rates) {
    const rate = summarize(samples).median.toFixed(0);
    const { median, min, max } = summarize(
      samples.map((each, round) => Math.round((100 * each) / direct[round]!)),
    );
    console.log(
      `  ${way.padEnd(32)} ${rate.padStart(7)} requests/s ${String(median).padStart(4)} % (${min} to ${max})`,
    );
  }
}

async function rateOf(client: OutsideClient, target: string, isKept: boolean): Promise<number> {
  const close = isKept ? [] : ['-H', 'Connection: close'];
  const size = ['-t', '1', '-c', String(connections), '-d', `${seconds}s`];
  const { stdout, stderr } = await client.run('wrk', [...size, ...close, `http://${target}/`]);
  const rate = /Requests\/sec: +([\d.]+)/.exec(stdout)?.[1];
  if (rate === undefined) throw new Error(`wrk ${target}: ${stdout}${stderr}`);
  return Number(rate);
}

/** Creates additional services, to fill each node's load-balancing table. */
async function createServices(socket: string, from: number, to: number): Promise<void> {
  const Constraints = ['node.hostname!=node-1', 'node.hostname!=node-2'];
  await forEachOf(Math.max(0, to - from), (number) =>
    createPublished(socket, { port: 20_000 + from + number, Replicas: others.replicas, Constraints }),
  );
}

function createPublished(
  socket: string,
  { port, Replicas, Constraints }: { port: number; Replicas: number; Constraints: string[] },
): Promise<{ ID: string }> {
  return call(socket, 'POST', '/services/create', {
    Name: `at-${port}`,
    TaskTemplate: { ContainerSpec: { Image: 'enxame/demo:1' }, Placement: { Constraints } },
    Mode: { Replicated: { Replicas } },
    EndpointSpec: { Ports: [{ TargetPort: ownPort, PublishedPort: port }] },
  });
}

/** Milliseconds from the request for a service until its port answers on the other node. */
async function publishingTimes(cluster: TestCluster, client: OutsideClient): Promise<number[]> {
  const times: number[] = [];
  for (let port = 19_000; times.length < rounds; port++) {
    const startedAt = performance.now();
    const { ID } = await createPublished(cluster.socket, {
      port,
      Replicas: 1,
      Constraints: ['node.hostname==node-1'],
    });
    const question = ['-fs', '--noproxy', '*', '--max-time', '1', `http://${cluster.addressOf(2)}:${port}/`];
    await eventually('an answer', 60_000, async () => (await client.run('curl', question)).code === 0);
    times.push(performance.now() - startedAt);
    await call(cluster.socket, 'DELETE', `/services/${ID}`);
    await machineIsIdle(busyShareMax);
  }
  return times;
}

function startHaproxy(folder: string, target: string): ChildProcess {
  const configuration = join(folder, 'haproxy.cfg');
  const times = 'timeout connect 5s\n  timeout client 60s\n  timeout server 60s';
  writeFileSync(
    configuration,
    `defaults\n  mode tcp\n  ${times}\nlisten web\n  bind :${haproxyPort}\n  server task ${target}\n`,
  );
  return spawn(findHaproxy() ?? 'haproxy', ['-db', '-f', configuration], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}

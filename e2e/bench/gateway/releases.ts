/**
 * `npm run bench -- gateway-releases`: 50 stop-first releases of WordPress, with one replica and a volume, under load
 * through three nodes. Then 10 on one node of Swarm with Traefik. Reports failed requests, and where clients' waiting goes.
 * `RELEASES=50,10` sets the two numbers.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, TestCluster } from '../../harness/cluster.js';
import { GatewayClient } from '../../harness/gateway.js';
import { GatewayLoad } from '../../harness/gateway-load.js';
import { machineLoad, summarize } from '../figures.js';
import { SwarmWithTraefik, traefikLabels, words, type Engine } from './swarm-with-traefik.js';
import { packWordpress, wordpress } from './wordpress-image.js';

interface Site extends Engine {
  name: string;
  socket: string;
  /** The options of `docker service create` that give WordPress its route. */
  labels: string[];
}

interface Answer {
  address: string;
  atMs: number;
}

const { host, image } = wordpress;
const waitMs = 180_000;

export async function benchGatewayReleases(isQuick: boolean): Promise<void> {
  const [releases = 0, peerReleases = 0] = (process.env['RELEASES'] ?? (isQuick ? '4,2' : '50,10'))
    .split(',')
    .map(Number);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-bench-'));
  const cluster = new TestCluster('bench-releases');
  const swarm = new SwarmWithTraefik();
  try {
    const importImage = packWordpress(folder);
    await cluster.up(['--heartbeat-ms', '5000']);
    const ours: Site = {
      name: 'Enxame',
      docker: (args) => cluster.docker(args, { timeoutMs: waitMs }),
      socket: cluster.socket,
      addresses: new GatewayClient(cluster).nodes.map((node) => cluster.addressOf(node)),
      labels: ['--label', `enxame.http=${host}`],
    };
    if (releases > 0) {
      await ours.docker(importImage);
      await ours.docker(words('network create --driver overlay blog'));
      if ((await measure(ours, releases)) > 0) process.exitCode = 1;
    }

    if (peerReleases === 0) return;
    const peer = await swarm.start({
      beside: ours.addresses[0]!,
      network: 'blog',
      loadImage: importImage,
      idleContainer: `--stop-signal KILL ${image} /bin/busybox sleep 1d`,
    });
    if (peer === undefined) return;
    const theirs: Site = {
      name: `Swarm ${await peer.docker(words('version --format {{.Server.Version}}'))} with Traefik`,
      docker: peer.docker,
      socket: swarm.socket,
      // Each address gets its own clients, so repeat Swarm's only address to give it the same load.
      addresses: ours.addresses.flatMap(() => peer.addresses),
      labels: traefikLabels(host, 80),
    };
    await measure(theirs, peerReleases);
  } finally {
    await swarm.stop();
    await cluster.end();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Follows an engine's container events. Polling would take CPU time from the release that it measures. */
class ContainerEvents {
  readonly #events: {
    Action: string;
    Actor: { ID: string; Attributes: { name: string } };
    timeNano: number;
  }[] = [];
  readonly #request;

  constructor(socketPath: string) {
    const path = `/events?filters=${encodeURIComponent('{"type":["container"]}')}`;
    this.#request = get({ socketPath, path }, (response) =>
      createInterface(response)
        .on('line', (line) => this.#events.push(JSON.parse(line)))
        .on('error', () => undefined),
    );
  }

  /** Resolves with the ID of the service's container that became healthy as number `index`, counted from 0. */
  healthy(service: string, index: number): Promise<string> {
    return eventually(`a healthy task of ${service}`, waitMs, async () => {
      const healthy = this.#events.filter(
        ({ Action, Actor }) =>
          Action === 'health_status: healthy' && Actor.Attributes.name.startsWith(`${service}.`),
      );
      return healthy[index]?.Actor.ID;
    });
  }

  atMs(container: string, action: string): number {
    const event = this.#events.find(({ Action, Actor }) => Action === action && Actor.ID === container);
    if (event === undefined) throw new Error(`container ${container} has no event "${action}"`);
    return event.timeNano / 1e6;
  }

  close(): void {
    this.#request.destroy();
  }
}

async function createBlog({ docker, labels }: Site, events: ContainerEvents): Promise<void> {
  const create =
    words(`service create --detach --no-resolve-image --network blog --constraint node.role==manager
    --health-interval 30s --health-start-period 3m --health-start-interval 200ms`);
  // Swarm's virtual IPs need IPVS, which not every kernel has, so the database's name leads straight to its task.
  const isInstalled = ['--health-cmd', 'test -e /tmp/installed'];
  await docker([
    ...create,
    ...isInstalled,
    ...words(`--name db --endpoint-mode dnsrr --stop-signal TERM ${image} /database`),
  ]);
  await events.healthy('db', 0);
  await docker([
    ...create,
    ...words(`--name blog --update-order stop-first --update-monitor 1ms
      --mount type=volume,source=uploads,target=${wordpress.uploads}`),
    ...labels,
    '--health-cmd',
    `/bin/busybox wget -qO - --header 'Host: ${host}' --header 'X-Forwarded-Proto: https' http://127.0.0.1/ | /bin/busybox grep -q 'Hello world'`,
    image,
  ]);
}

/** Resolves with the number of failed requests. */
async function measure(engine: Site, releases: number): Promise<number> {
  const { name, docker, addresses } = engine;
  const events = new ContainerEvents(engine.socket);
  const site = { addresses, host, pauseMs: 1_000, paths: { page: '/', file: wordpress.staticFile } };
  const samples = new Map<string, number[]>();
  let answers: Answer[] = [];
  let load: GatewayLoad | undefined;
  try {
    await createBlog(engine, events);
    await events.healthy('blog', 0);
    await eventually('the route', waitMs, async () => {
      const { failures } = await new GatewayLoad({ ...site, clients: 1 }).stop();
      if (failures.length > 0) throw new Error(failures[0]);
      return true;
    });
    load = new GatewayLoad({
      ...site,
      clients: 1,
      answered: (address) => answers.push({ address, atMs: Date.now() }),
    });
    for (let release = 1; release <= releases; release++) {
      await sleep(1_500);
      answers = answers.slice(-1);
      await docker(words(`service update --detach --no-resolve-image --env-add RELEASE=${release} blog`));
      const [old, next] = [await events.healthy('blog', release - 1), await events.healthy('blog', release)];
      const startedAtMs = events.atMs(next, 'start');
      const firstAtMs = await eventually('an answer through each node', waitMs, async () => {
        const firsts = addresses.map((each) =>
          answers.find(({ address, atMs }) => address === each && atMs > startedAtMs),
        );
        return firsts.every((first) => first !== undefined) && Math.max(...firsts.map(({ atMs }) => atMs));
      });
      const lastAtMs = answers.findLast(({ atMs }) => atMs <= startedAtMs)!.atMs;
      for (const [part, ms] of Object.entries(partsOfGap(events, { old, next, lastAtMs, firstAtMs })))
        samples.set(part, [...(samples.get(part) ?? []), ms / 1_000]);
    }
  } finally {
    await load?.stop();
    events.close();
  }
  const { sent, failed, failures } = await load.stop();
  console.log(`\n${name}: ${releases} releases, ${failed} failed of ${sent} requests, load ${machineLoad()}`);
  console.log(`  ${'seconds'.padEnd(56)}    min median    max`);
  for (const [part, seconds] of samples) {
    const { min, median, max } = summarize(seconds);
    console.log(
      `  ${part.padEnd(56)}${[min, median, max].map((each) => each.toFixed(2).padStart(7)).join('')}`,
    );
  }
  for (const failure of failures.slice(0, 5)) console.log(`  ${failure}`);
  await docker(words('service rm blog db'));
  return failed;
}

/** The gap begins with the old task's last answer, and ends when the slowest node has passed on an answer of the next. */
function partsOfGap(
  events: ContainerEvents,
  { old, next, lastAtMs, firstAtMs }: { old: string; next: string; lastAtMs: number; firstAtMs: number },
): Record<string, number> {
  const [signalled, exited] = [events.atMs(old, 'kill'), events.atMs(old, 'die')];
  const [started, healthy] = [events.atMs(next, 'start'), events.atMs(next, 'health_status: healthy')];
  const [toStart, toAnswer] = [started - exited, Math.max(0, firstAtMs - healthy)];
  return {
    'without an answer': firstAtMs - lastAtMs,
    'the drain, from the last answer to the stop signal': Math.max(0, signalled - lastAtMs),
    "the program's stop": exited - signalled,
    "the program's start and first health check": healthy - started,
    'waiting beyond those': toStart + toAnswer,
    '  from the exit to the next start': toStart,
    '  from the health check to an answer through each node': toAnswer,
  };
}

/**
 * `npm run bench -- rollout`: updates of ten replicas under load, two at a time, on one node of Enxame with its gateway
 * and on one node of Swarm with Traefik. Then the undo of a stack of five services, and releases of the tutorial's shop.
 */
import { get } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { GatewayLoad } from '../harness/gateway-load.js';
import { ProjectDirectory } from '../harness/project-directory.js';
import { machineLoad, printTable, spread, summarize, type Row } from './figures.js';
import { SwarmWithTraefik, traefikLabels, words, type Engine } from './gateway/swarm-with-traefik.js';
import { ShopReleases } from './shop-releases.js';

const host = 'web.localhost';
const replicas = 10;
const orders = ['start-first', 'stop-first'];
const stackPorts = [18_081, 18_082, 18_083, 18_084, 18_085];
const undoAimSeconds = 3;

interface Updates {
  seconds: number;
  sent: number;
  failed: number;
}

export async function benchRollout(isQuick: boolean): Promise<void> {
  const turns = isQuick ? 1 : 3;
  const cluster = new TestCluster('bench-rollout', 0, 1);
  const swarm = new SwarmWithTraefik();
  const shop = new ShopReleases(cluster, turns);
  try {
    await cluster.up(['--heartbeat-ms', '5000']);
    await cluster.loadDemo();
    await cluster.docker(words('network create --driver overlay web'));
    const enxame: Engine = { docker: (args) => cluster.docker(args), addresses: [cluster.addressOf(1)] };
    const ours = await measureUpdates('Enxame', enxame, ['--label', `enxame.http=${host}`], turns);
    if (ours.some(({ failed }) => failed > 0)) process.exitCode = 1;
    await measureUndos(cluster, turns);
    const ourShop = await shop.onEnxame(enxame);
    const peer = await swarm.start({
      beside: cluster.addressOf(1),
      network: 'web',
      loadImage: ['load', '--quiet', '--input', cluster.demoImage('1')],
      idleContainer: '--no-healthcheck enxame/demo:1',
    });
    if (peer !== undefined) {
      const name = `Swarm ${await peer.docker(words('version --format {{.Server.Version}}'))}`;
      const theirs = await measureUpdates(name, peer, traefikLabels(host, 8080), turns);
      const rows = orders.map(
        (order, at): Row => ({
          figure: order,
          unit: 's',
          ours: ours[at]!.seconds,
          peer: name,
          theirs: theirs[at]!.seconds,
          aim: '5 times as fast, with no failed request',
          met: 5 * ours[at]!.seconds <= theirs[at]!.seconds && ours[at]!.failed === 0,
        }),
      );
      printTable(`An update of ${replicas} replicas (median of ${turns})`, rows);
      await shop.compare(ourShop, name, peer, 'web');
    }
    console.log(`load ${machineLoad()}`);
  } finally {
    shop.remove();
    await swarm.stop();
    await cluster.end();
  }
}

/** Resolves with one result for each order. */
async function measureUpdates(
  name: string,
  { docker, addresses }: Engine,
  route: readonly string[],
  turns: number,
): Promise<Updates[]> {
  const create = words(`service create --detach --no-resolve-image --name web --network web
    --replicas ${replicas} --update-parallelism 2 --update-monitor 1s`);
  await docker([...create, ...route, 'enxame/demo:1']);
  const hasContainers = async (count: number): Promise<boolean> => {
    const states = await docker(words('ps --filter name=web --format {{.Status}}'));
    const lines = states.split('\n').filter(Boolean);
    return lines.length === count && lines.every((line) => line.includes('(healthy)'));
  };
  const results: Updates[] = [];
  for (const order of orders) {
    const samples: number[] = [];
    const total = { sent: 0, failed: 0 };
    for (let turn = 0; turn < turns; turn++) {
      await eventually('the replicas', 120_000, () => hasContainers(replicas));
      await eventually('the route', 120_000, async () => {
        const { failed } = await new GatewayLoad({ addresses, host, clients: 0, pauseMs: 0 }).stop();
        return failed === 0;
      });
      const load = new GatewayLoad({ addresses, host, clients: 6, pauseMs: 10 });
      try {
        samples.push(await update(docker, order));
        // Old tasks may still be stopping, and requests that fail then count too.
        await eventually('the end of the old tasks', 120_000, () => hasContainers(replicas));
      } finally {
        const { sent, failed } = await load.stop();
        total.sent += sent;
        total.failed += failed;
      }
    }
    const summary = summarize(samples);
    console.log(`${name}, ${order}: ${spread(summary)} s, ${total.failed} of ${total.sent} requests failed`);
    results.push({ seconds: summary.median, ...total });
  }
  await docker(words('service rm web'));
  await eventually('the removal', 120_000, () => hasContainers(0));
  return results;
}

/** Updates the service, and resolves with the seconds from the update's start to its end, as the manager recorded them. */
async function update(docker: Engine['docker'], order: string): Promise<number> {
  const read = async () =>
    JSON.parse(await docker(['service', 'inspect', '--format', '{{json .UpdateStatus}}', 'web'])) as {
      State: string;
      StartedAt: string;
      CompletedAt: string;
    } | null;
  const before = await read();
  await docker(words(`service update --detach --no-resolve-image --force --update-order ${order} web`));
  const { StartedAt, CompletedAt } = await eventually('the update', 300_000, async () => {
    // Each look starts a process, which competes with the update for the processors.
    await sleep(500);
    const status = await read();
    return status?.State === 'completed' && status.StartedAt !== before?.StartedAt && status;
  });
  return (Date.parse(CompletedAt) - Date.parse(StartedAt)) / 1000;
}

/** Times `enxame stack undo` from the start of the command until all services answer with their old version. */
async function measureUndos(cluster: TestCluster, turns: number): Promise<void> {
  const env = cluster.dockerEnvironment();
  const project = new ProjectDirectory(env);
  const deploy = (version: number): Promise<string> => {
    const services = stackPorts.map(
      (port) => `  s${port}: {image: "enxame/demo:${version}", ports: ["${port}:8080"]}`,
    );
    project.write({ 'compose.yaml': ['services:', ...services, ''].join('\n') });
    return project.deploy(...words('-p shop --yes --resolve-image never'));
  };
  const allServe = async (version: string): Promise<boolean> => {
    const versions = await Promise.all(stackPorts.map((port) => versionAt(cluster.addressOf(1), port)));
    return versions.every((each) => each === version);
  };
  try {
    await deploy(1);
    const samples: number[] = [];
    for (let turn = 0; turn < turns; turn++) {
      await deploy(2);
      await eventually('the new version', 30_000, () => allServe('2'));
      const startMs = performance.now();
      const undo = run(process.execPath, [enxameMain, ...words('stack undo shop --yes')], { env });
      await eventually('the old version', 60_000, () => allServe('1'));
      samples.push((performance.now() - startMs) / 1000);
      const { code, stderr } = await undo;
      if (code !== 0) throw new Error(`the undo failed: ${stderr}`);
    }
    const summary = summarize(samples);
    const verdict = `aim: ${undoAimSeconds} s${summary.median <= undoAimSeconds ? '' : ', not met'}`;
    console.log(`${stackPorts.length} services serve again after an undo: ${spread(summary)} s (${verdict})`);
    await cluster.docker(words('stack rm shop'));
  } finally {
    project.remove();
  }
}

/** Asks on a new connection. Undefined if the service does not answer. */
function versionAt(address: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const options = { host: address, port, path: '/json', agent: false, signal: AbortSignal.timeout(250) };
    get(options, (response) =>
      json(response).then(
        (body) => resolve((body as { version: string }).version),
        () => resolve(undefined),
      ),
    ).on('error', () => resolve(undefined));
  });
}

/**
 * `npm run bench -- gateway-releases`: 50 stop-first releases of a service with one replica and a volume, under load through three nodes.
 * Then the same on one node of Swarm with Traefik. Reports failed requests, and how long clients wait.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, TestCluster } from '../../harness/cluster.js';
import { GatewayClient } from '../../harness/gateway.js';
import { GatewayLoad } from '../../harness/gateway-load.js';
import { DockerdPeer } from '../dockerd.js';
import { machineLoad, spread, summarize } from '../figures.js';
import { findTraefik } from './peers.js';

type Docker = (args: string[]) => Promise<string>;

interface Engine {
  /** Runs the docker CLI against a manager that also runs the task. */
  docker: Docker;
  /** Where the proxies listen. */
  addresses: string[];
}

interface ContainerState {
  StartedAt: string;
  FinishedAt: string;
}

const host = 'blog.localhost';
const words = (text: string): string[] => text.split(/\s+/);
const service =
  words(`service create --detach --no-resolve-image --name blog --network blog --constraint node.role==manager
  --mount type=volume,source=blog,target=/data --update-order stop-first --update-monitor 1ms --health-interval 200ms`);

export async function benchGatewayReleases(isQuick: boolean): Promise<void> {
  const releases = isQuick ? 4 : 50;
  const cluster = new TestCluster('bench-releases');
  const dockerd = new DockerdPeer();
  let traefik: ChildProcess | undefined;
  try {
    await cluster.up(['--heartbeat-ms', '5000']);
    await cluster.loadDemo();
    const docker: Docker = (args) => cluster.docker(args);
    await docker(words('network create --driver overlay blog'));
    await docker([...service, '--label', `enxame.http=${host}`, 'enxame/demo:1']);
    const addresses = new GatewayClient(cluster).nodes.map((node) => cluster.addressOf(node));
    if ((await measure('Enxame', { docker, addresses }, releases)) > 0) process.exitCode = 1;
    await docker(words('service rm blog'));

    const binary = await findTraefik();
    if (binary !== undefined) {
      await dockerd.start();
      const swarm = await prepareSwarm(dockerd, cluster);
      const pid = await swarm.docker(words('inspect --format {{.State.Pid}} proxy'));
      // Traefik polls for tasks every second instead of every 15 seconds, which is its fastest setting.
      const options = words(`--entrypoints.websecure.address=:443 --global.checknewversion=false
        --providers.swarm.endpoint=unix://${dockerd.socket} --providers.swarm.refreshSeconds=1`);
      traefik = spawn('nsenter', ['--target', pid, '--net', binary, ...options], { stdio: 'ignore' });
      await measure('Swarm with Traefik', swarm, releases);
    }
    console.log(`load ${machineLoad()}`);
  } finally {
    traefik?.kill();
    await dockerd.stop();
    await cluster.end();
  }
}

/**
 * The container `proxy` exists only so that Traefik can use its network namespace, which is on the overlay and has a
 * published port.
 */
async function prepareSwarm(dockerd: DockerdPeer, cluster: TestCluster): Promise<Engine> {
  const docker: Docker = async (args) => {
    const { code, stdout, stderr } = await dockerd.docker(args);
    if (code !== 0) throw new Error(`docker ${args.join(' ')}: ${stderr}`);
    return stdout.trim();
  };
  const address = await dockerd.joinBridge(cluster.addressOf(1));
  await dockerd.initSwarm();
  await docker(['load', '--quiet', '--input', cluster.demoImage('1')]);
  await docker(words('network create --driver overlay --attachable blog'));
  await docker(
    words('run --detach --name proxy --network blog --no-healthcheck --publish 443:443 enxame/demo:1'),
  );
  const labels = [
    `routers.blog.rule=Host(\`${host}\`)`,
    'routers.blog.tls=true',
    'services.blog.loadbalancer.server.port=8080',
  ];
  await docker([
    ...service,
    ...labels.flatMap((label) => ['--label', `traefik.http.${label}`]),
    'enxame/demo:1',
  ]);
  return { docker, addresses: [address] };
}

/** Reads the time from the events, because a container's state keeps only its last five health checks. */
async function firstHealthyAtMs(docker: Docker, container: string, since: string): Promise<number> {
  const events = await docker([
    ...words(
      `events --since ${since} --until ${Date.now() / 1_000} --filter container=${container} --format`,
    ),
    '{{.TimeNano}} {{.Action}}',
  ]);
  return Number(/^(\d+) health_status: healthy/m.exec(events)?.[1]) / 1e6;
}

/** Resolves with the number of failed requests. */
async function measure(name: string, { docker, addresses }: Engine, releases: number): Promise<number> {
  const stateOf = async (id: string) =>
    JSON.parse(await docker(['inspect', '--format', '{{json .State}}', id])) as ContainerState;
  const healthyOtherThan = (old: string): Promise<string> =>
    eventually('a healthy task', 120_000, async () => {
      const id = await docker(words('ps --quiet --filter name=blog --filter health=healthy'));
      return id !== '' && id !== old && id;
    });
  let container = await healthyOtherThan('');
  await eventually('the route', 120_000, async () => {
    const { failed } = await new GatewayLoad({ addresses, host, clients: 0, pauseMs: 0 }).stop();
    return failed === 0;
  });
  let answers: number[] = [];
  const load = new GatewayLoad({
    addresses,
    host,
    clients: 6 / addresses.length,
    pauseMs: 10,
    answered: () => answers.push(Date.now()),
  });
  const seconds = { gap: [] as number[], added: [] as number[] };
  try {
    for (let release = 0; release < releases; release++) {
      await sleep(1_000);
      answers = answers.slice(-1);
      const old = container;
      await docker(words('service update --detach --no-resolve-image --force blog'));
      container = await healthyOtherThan(old);
      const [before, after] = [await stateOf(old), await stateOf(container)];
      const [stoppedAtMs, startedAtMs] = [Date.parse(before.FinishedAt), Date.parse(after.StartedAt)];
      const healthyAtMs = await firstHealthyAtMs(docker, container, after.StartedAt);
      const first = await eventually('an answer of the new task', 60_000, async () =>
        answers.find((atMs) => atMs > startedAtMs),
      );
      const last = answers.findLast((atMs) => atMs <= startedAtMs)!;
      seconds.gap.push((first - last) / 1_000);
      seconds.added.push((startedAtMs - stoppedAtMs + Math.max(0, first - healthyAtMs)) / 1_000);
    }
  } finally {
    await load.stop();
  }
  const { sent, failed, failures } = await load.stop();
  console.log(`\n${name}: ${releases} releases, ${failed} failed of ${sent} requests`);
  console.log(`  seconds without an answer: ${spread(summarize(seconds.gap))}`);
  console.log(
    `  of those, beyond the drain, the stop, the start and the first health check: ${spread(summarize(seconds.added))}`,
  );
  for (const failure of failures.slice(0, 3)) console.log(`  ${failure}`);
  return failed;
}

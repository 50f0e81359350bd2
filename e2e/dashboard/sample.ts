/** Services for the dashboard to show: a healthy shop, and one service for each common failure. */
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { HttpReceiver } from '../harness/alert-receivers.js';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, run, type TestCluster } from '../harness/cluster.js';

const second = 1e9;

/**
 * Options for `cluster.up`. A browser on the same machine can starve the nodes of CPU, and that must not mark them as
 * down.
 */
export const patientHeartbeat = ['--heartbeat-ms', '10000'];

interface SampleService {
  image?: string;
  replicas?: number;
  stack?: string;
  labels?: Record<string, string>;
  /** A shell script, run in busybox. */
  script?: string;
  container?: object;
  template?: object;
  spec?: object;
}

export async function createService(
  cluster: TestCluster,
  name: string,
  service: SampleService,
): Promise<void> {
  const { script, image = script ? busyboxImage : 'enxame/demo:1', replicas = 1, stack, labels } = service;
  const body = {
    Name: name,
    Labels: { ...(stack && { 'com.docker.stack.namespace': stack }), ...labels },
    Mode: { Replicated: { Replicas: replicas } },
    UpdateConfig: { Parallelism: 0, Monitor: second / 2, Order: 'start-first' },
    TaskTemplate: {
      ContainerSpec: {
        Image: image,
        StopGracePeriod: second / 10,
        ...(script && { Command: ['sh', '-c', script] }),
        ...service.container,
      },
      ...service.template,
    },
    ...service.spec,
  };
  const answer = await cluster.ask(1, 'POST', '/services/create', { body });
  if (answer.status !== 201) throw new Error(`cannot create ${name}: ${JSON.stringify(answer.body)}`);
}

export async function loadImages(cluster: TestCluster): Promise<void> {
  await Promise.all([cluster.loadDemo(), loadBusybox(cluster)]);
}

const routed = (host: string): Record<string, string> => ({
  'enxame.http': host,
  'enxame.http.port': '8080',
  'enxame.http.redirect': 'false',
});
export const hosts = ['shop.localhost', 'api.shop.localhost'] as const;

export async function deployShop(cluster: TestCluster): Promise<void> {
  const canary = {
    'enxame.rollout': 'canary',
    'enxame.rollout.steps': '25',
    'enxame.rollout.step-time': '10m',
    'enxame.rollout.promote': 'manual',
  };
  const orders =
    'i=4100; while sleep 1; do i=$((i+1)); echo "order $i: charged, confirmation sent"; [ $((i%7)) = 0 ] && echo "order $i: mail server busy, retrying" >&2; done';
  const services: Record<string, SampleService> = {
    shop_web: { replicas: 4, labels: { ...routed(hosts[0]), ...canary } },
    shop_api: {
      replicas: 2,
      labels: { ...routed(hosts[1]), 'enxame.scale': '2..6', 'enxame.scale.requests': '1' },
    },
    shop_worker: { replicas: 3, script: orders },
    shop_db: {
      labels: { 'enxame.volumes': 'pinned' },
      template: { Placement: { Constraints: ['node.hostname==node-1'] } },
      script: 'echo data > /data/file; exec sleep 99999',
      container: { Mounts: [{ Type: 'volume', Source: 'shop_data', Target: '/data' }] },
    },
    shop_report: {
      script: 'echo report sent',
      labels: { 'enxame.cron': '0 3 1 1 *' },
      spec: { Mode: { ReplicatedJob: {} }, UpdateConfig: undefined },
    },
  };
  for (const [name, service] of Object.entries(services))
    await createService(cluster, name, { stack: 'shop', ...service });
  for (const [name, count] of [
    ['shop_web', 4],
    ['shop_worker', 3],
    ['shop_db', 1],
  ] as const)
    await cluster.allRunning(name, count, 120_000);
}

/** The cause of failure that the dashboard must show for each service. */
export const failures = {
  'wrong-image': /not found|no such image|manifest unknown/i,
  crashing: /cannot open database/,
  unhealthy: /upstream is down/,
  'too-large': /memory/i,
  'port-taken': /port.*(in use|taken|already)/i,
};

/** `note` goes into every text that the services control. Returns the function that stops the empty registry. */
export async function deployFailures(cluster: TestCluster, note = ''): Promise<() => void> {
  const registry = createServer(({ url }, response) => {
    response.writeHead(url === '/v2/' ? 200 : 404, { 'content-type': 'application/json' });
    response.end(
      JSON.stringify({ errors: [{ code: 'MANIFEST_UNKNOWN', message: `manifest unknown${note}` }] }),
    );
  });
  await once(registry.listen(0, cluster.addressOf(1)), 'listening');
  const { address, port } = registry.address() as AddressInfo;
  const template = { RestartPolicy: { Delay: 600 * second } };
  const Env = [`NOTE=${note}`];
  const Healthcheck = {
    Test: ['CMD-SHELL', 'echo "upstream is down$NOTE"; exit 1'],
    Interval: second / 5,
    Retries: 1,
  };
  const services: Record<keyof typeof failures, SampleService> = {
    'wrong-image': { image: `${address}:${port}/shop/web:1.O`, template },
    crashing: {
      script: 'echo starting; echo "cannot open database$NOTE" >&2; exit 3',
      container: { Env },
      template,
    },
    unhealthy: { script: 'exec sleep 99999', container: { Env, Healthcheck }, template },
    'too-large': { template: { Resources: { Reservations: { MemoryBytes: 2 ** 40 } } } },
    'port-taken': {
      replicas: 2,
      template: { Placement: { Constraints: ['node.hostname==node-2'] } },
      spec: { EndpointSpec: { Ports: [{ TargetPort: 8080, PublishedPort: 8099, PublishMode: 'host' }] } },
    },
  };
  for (const [name, service] of Object.entries(services)) await createService(cluster, name, service);
  return () => registry.close().closeAllConnections();
}

/** Runs `enxame` against the cluster, and throws if it fails. */
async function enxame(cluster: TestCluster, ...args: string[]): Promise<void> {
  const { code, stderr } = await run(process.execPath, [enxameMain, ...args], {
    env: cluster.dockerEnvironment(),
    // restic runs at a low priority, so a backup takes long beside the browser and other tests.
    timeoutMs: 180_000,
  });
  if (code !== 0) throw new Error(`enxame ${args.join(' ')}: ${stderr}`);
}

/** Two faults that leave every task running, and an alert destination. Returns the function that stops the visitors and the webhook. */
export async function deployQuietFailures(cluster: TestCluster): Promise<() => void> {
  const address = cluster.addressOf(1);
  const webhook = await HttpReceiver.start(address);
  // Pin the services to node 1, because tests drain another node, and that must not end the faults.
  const template = { Placement: { Constraints: ['node.hostname==node-1'] } };
  await enxame(cluster, 'alert', 'add', 'ops', '--webhook', webhook.url, '--after', '1s');
  const host = 'checkout.localhost';
  await createService(cluster, 'checkout', {
    stack: 'pay',
    template,
    labels: { ...routed(host), 'enxame.http.port': '81' },
  });
  await createService(cluster, 'hung', {
    template,
    script: 'exec sleep 99999',
    labels: { 'enxame.cron': '@every 5s' },
    spec: { Mode: { ReplicatedJob: {} }, UpdateConfig: undefined },
  });
  const visitors = setInterval(
    () =>
      get({ host: address, headers: { host } }, (response) => response.resume()).on('error', () => undefined),
    500,
  );
  return () => {
    clearInterval(visitors);
    void webhook.close();
  };
}

export async function backUpShop(cluster: TestCluster): Promise<void> {
  const target = join(cluster.stateDir, 'backup-target');
  mkdirSync(target);
  await enxame(cluster, 'backup', 'target', 'set', target);
  for (const verb of ['backup', 'drill']) await enxame(cluster, 'volume', verb, 'shop_data');
}

/** Sends requests to the shop in slow waves, with a few errors. Returns the function that stops it. */
export function sendTraffic(cluster: TestCluster, perSecond: number): () => void {
  const address = cluster.addressOf(1);
  let count = 0;
  const timer = setInterval(() => {
    const wave = Math.sin(performance.now() / 14_000) / 3 + Math.sin(performance.now() / 5_000) / 8;
    for (let sent = 0; sent < (perSecond / 4) * (1 + wave); sent++) {
      const host = hosts[++count % 3 === 0 ? 1 : 0];
      const path = `/?delay=${Math.round(24 + 30 * wave + (count % 13))}${count % 251 === 0 ? '&status=500' : ''}`;
      // The gateway may still be starting.
      get({ host: address, path, headers: { host } }, (response) => response.resume()).on(
        'error',
        () => undefined,
      );
    }
  }, 250);
  return () => clearInterval(timer);
}

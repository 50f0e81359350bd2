/** Creates labelled services on a test cluster, and reads their autoscaling state. */
import type { Operations } from '#libs/api-client';
import { busyboxImage, loadBusybox } from './busybox-image.js';
import { eventually, type TestCluster } from './cluster.js';

type Page = Operations['listAutoscaling']['response'];

export function createDemo(
  cluster: TestCluster,
  name: string,
  labels: string[],
  ...options: string[]
): Promise<string> {
  const create = ['service', 'create', '--detach', '--no-resolve-image', '--name', name];
  return cluster.docker([
    ...create,
    ...labels.map((label) => `--label=${label}`),
    ...options,
    'enxame/demo:1',
  ]);
}

export async function autoscalingOf(
  cluster: TestCluster,
  name: string,
  node = 1,
): Promise<Page['items'][number]> {
  return (await cluster.ask<Page>(node, 'GET', `/enxame/v1/autoscaling?service=${name}`)).body.items[0]!;
}

/** Resolves when the service has this count, and as many running tasks. */
export function untilScaled(
  cluster: TestCluster,
  name: string,
  count: number,
): Promise<Page['items'][number]> {
  return eventually(`${count} replicas of ${name}`, 90_000, async () => {
    const state = await autoscalingOf(cluster, name);
    if (state.replicas !== count || state.runningTasks !== count) throw new Error(JSON.stringify(state));
    return state;
  });
}

/** Resolves when the service's last task has stopped. By then, every node has removed its endpoint. */
export async function untilAsleep(cluster: TestCluster, name: string): Promise<void> {
  await untilScaled(cluster, name, 0);
  await eventually(`the tasks of ${name} to stop`, 60_000, async () =>
    (await cluster.tasks(name)).every(({ Status }) => Status.State === 'shutdown'),
  );
}

/** Creates the network `inner` with the container `caller` on node 1. */
export async function startCaller(cluster: TestCluster): Promise<void> {
  await loadBusybox(cluster);
  await cluster.docker(['network', 'create', '--driver=overlay', '--attachable', 'inner']);
  await cluster.docker([
    'run',
    '--detach',
    '--name=caller',
    '--network=inner',
    '--stop-signal=KILL',
    busyboxImage,
    'sleep',
    '10000',
  ]);
}

/** Sends one request from `caller`, and returns how many milliseconds it took, to the nearest 10. Rejects if it fails. */
export async function callFromContainer(cluster: TestCluster, host: string): Promise<number> {
  const script = `busybox time -f %e wget -Y off -q -O /dev/null http://${host}:8080/ 2>&1`;
  return 1000 * Number(await cluster.docker(['exec', 'caller', 'sh', '-c', script]));
}

export async function virtualIpOf(cluster: TestCluster, name: string): Promise<string> {
  const network = await cluster.docker(['network', 'inspect', '--format={{.Id}}', 'inner']);
  const format = `{{range .Endpoint.VirtualIPs}}{{if eq .NetworkID "${network}"}}{{.Addr}}{{end}}{{end}}`;
  return (await cluster.docker(['service', 'inspect', '--format', format, name])).split('/')[0]!;
}

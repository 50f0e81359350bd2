/** Services with labels on a test cluster, and what the autoscaler says about them. */
import type { Operations } from '#libs/api-client';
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

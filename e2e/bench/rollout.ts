/** `npm run bench -- rollout`: updates of ten replicas, two at a time, with and without clients that keep their connections busy. */
import { eventually, TestCluster } from '../harness/cluster.js';
import { LoadClient } from '../harness/load.js';
import { machineLoad } from './figures.js';

const port = 18_080;
const replicas = 10;

export async function benchRollout(): Promise<void> {
  const cluster = new TestCluster('bench-rollout', 1, 1);
  try {
    await cluster.up();
    await cluster.loadDemo();
    const rules = ['--replicas', String(replicas), '--update-parallelism', '2', '--update-monitor', '1s'];
    await cluster.docker([
      'service',
      'create',
      '-d',
      '--name',
      'web',
      '-p',
      `${port}:8080`,
      ...rules,
      'enxame/demo:1',
    ]);
    const targets = [1, 2].map((node) => ({ host: cluster.addressOf(node), port }));
    for (const connections of [0, 32]) {
      for (const order of ['start-first', 'stop-first']) {
        await cluster.allRunning('web', replicas);
        await eventually('an answer', 10_000, () =>
          Promise.all(targets.map(({ host }) => fetch(`http://${host}:${port}/`))),
        );
        const load = new LoadClient(targets, connections).start();
        const seconds = await update(cluster, order).finally(() => load.stop());
        const { sent, failed } = await load.stop();
        console.log(
          `${order}, ${connections} connections: ${seconds.toFixed(1)} s, ${failed} failed of ${sent} requests`,
        );
      }
    }
    console.log(`load ${machineLoad()}`);
  } finally {
    await cluster.end();
  }
}

/** Updates the service, and resolves with the duration in seconds. */
async function update(cluster: TestCluster, order: string): Promise<number> {
  const startedAt = performance.now();
  await cluster.docker(['service', 'update', '-d', '--force', '--update-order', order, 'web']);
  await eventually('the update', 180_000, async () => {
    const { body } = await cluster.api<{ UpdateStatus?: { State: string } }>('GET', '/services/web');
    return body.UpdateStatus?.State === 'completed';
  });
  return (performance.now() - startedAt) / 1000;
}

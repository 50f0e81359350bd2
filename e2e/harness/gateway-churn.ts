/** A service behind the gateway, and changes to it that must not cause any request to fail. */
import { eventually, type ApiTask, type TestCluster } from './cluster.js';

export const churnHost = 'web.localhost';
const replicas = 3;

/** Its tasks are stopped with SIGKILL, so only the removal gate protects their requests. */
export async function createChurnService(cluster: TestCluster): Promise<void> {
  const options = `--replicas ${replicas} --label enxame.http=${churnHost} --stop-signal SIGKILL --update-monitor 1ms`;
  await cluster.docker(
    `service create --detach --no-resolve-image --name web ${options} enxame/demo:1`.split(' '),
  );
  await cluster.allRunning('web', replicas, 60_000);
}

export const changeKinds = ['rolling update', 'route change', 'scale-down', 'drain'] as const;

/** Applies one change, cycling through `changeKinds` by `number`. Resolves when the service has settled again. */
export async function churn(cluster: TestCluster, number: number): Promise<void> {
  const round = Math.floor(number / changeKinds.length);
  const update = (...options: string[]): Promise<string> =>
    cluster.docker(['service', 'update', '--detach', '--no-resolve-image', ...options, 'web']);
  switch (changeKinds[number % changeKinds.length]!) {
    case 'rolling update': {
      const before = new Set((await cluster.tasks('web')).map(({ ID }) => ID));
      await update('--force', '--update-order', round % 2 === 0 ? 'start-first' : 'stop-first');
      return settled(cluster, ({ ID }) => before.has(ID));
    }
    case 'route change':
      // Naming the port changes the route's backend, which takes a reload.
      await update(
        ...(round % 2 === 0 ? ['--label-add', 'enxame.http.port=8080'] : ['--label-rm', 'enxame.http.port']),
      );
      return;
    case 'scale-down':
      await cluster.scale('web', replicas - 1);
      return cluster.scale('web', replicas);
    case 'drain': {
      const tasks = (await cluster.tasks('web')).filter(({ Status }) => Status.State === 'running');
      // Never drain the first node, or a node that has every task, which would leave the service with none.
      const first = await cluster.docker(['node', 'inspect', '--format', '{{.ID}}', 'node-1']);
      const node = tasks.find(
        ({ NodeID }) => NodeID !== first && tasks.some((other) => other.NodeID !== NodeID),
      )?.NodeID;
      if (node === undefined) throw new Error('all tasks of web run on one node');
      await cluster.docker(['node', 'update', '--availability', 'drain', node]);
      await settled(cluster, ({ NodeID }) => NodeID === node);
      await cluster.docker(['node', 'update', '--availability', 'active', node]);
    }
  }
}

async function settled(cluster: TestCluster, isLeaving: (task: ApiTask) => boolean): Promise<void> {
  await eventually('the tasks of web to be replaced', 120_000, async () => {
    const running = (await cluster.tasks('web')).filter(({ Status }) => Status.State === 'running');
    return running.length === replicas && !running.some(isLeaving);
  });
}

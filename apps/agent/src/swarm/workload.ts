/** Removes the containers and networks that a cluster has put on this node, when the node leaves. */
import type { NodeId } from '#libs/model';
import type { NetworkProgram, NodeNetwork } from '#libs/network';
import type { ContainerRuntime } from '#libs/runtime';
import type { Log } from '#libs/log';
import type { ContainerNetworks } from '../engine/networks/container-networks.js';
import type { ServicePlugins } from '../engine/plugins/index.js';
import type { Gateway } from '../gateway/gateway.js';
import { taskLabel } from '../tasks/task-records.js';

export interface WorkloadOptions {
  gateway: Pick<Gateway, 'apply'>;
  runtime: Pick<ContainerRuntime, 'list' | 'stop' | 'remove'>;
  network: Pick<NodeNetwork, 'apply'>;
  containers: Pick<ContainerNetworks, 'leaveCluster'>;
  plugins: Pick<ServicePlugins, 'keepOnly'>;
  log: Log;
}

const graceMsMax = 10_000;

/** The network of a node without a cluster: its own bridge and nothing else. */
export function idleProgram(): NetworkProgram {
  return {
    generation: 0,
    self: '' as NodeId,
    settings: { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: [] },
    networks: [],
    peers: [],
    balance: [],
  };
}

/**
 * Turns the gateway off, stops and removes the containers of tasks, and disconnects other containers from the cluster's
 * networks. Then removes the plugins of services, and removes those networks from the kernel.
 */
export async function clearWorkload(options: WorkloadOptions): Promise<void> {
  const { gateway, runtime, network, containers, plugins, log } = options;
  await gateway.apply(undefined);
  const tasks = runtime.list().filter(({ config }) => config.labels[taskLabel] !== undefined);
  await Promise.all(
    tasks.map(async ({ config: { id, stopGraceMs }, phase }) => {
      try {
        if (phase === 'running') await runtime.stop(id, { graceMs: Math.min(stopGraceMs, graceMsMax) });
        await runtime.remove(id);
      } catch (error) {
        log('warn', "cannot remove a task's container", { container: id, error });
      }
    }),
  );
  await containers.leaveCluster();
  await plugins
    .keepOnly(new Set())
    .catch((error: unknown) => log('warn', 'cannot remove the plugins that services installed', { error }));
  await network.apply(idleProgram());
}

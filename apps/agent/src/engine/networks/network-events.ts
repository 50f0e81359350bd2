/** The `connect` and `disconnect` events of networks, including those that a container's start and exit cause. */
import type { ContainerInterface } from '#libs/model';
import type { ContainerConfig, ContainerRuntime } from '#libs/runtime';
import type { EngineNotice, Notify } from '../events/notices.js';
import { driverOf } from './local-networks.js';

type UseAction = 'connect' | 'disconnect';

/** Ids of the networks that every node has. */
export type PredefinedIds = Readonly<Record<'bridge' | 'host' | 'none', string>>;

export function useNotice(
  action: UseAction,
  containerId: string,
  { network, ...link }: Pick<ContainerInterface, 'network' | 'parent' | 'plugin'>,
  ids: PredefinedIds,
): EngineNotice {
  const { id, name, type } =
    network === undefined
      ? { id: ids.bridge, name: 'bridge', type: 'bridge' }
      : { ...network, type: network.cluster === undefined ? driverOf(link) : 'overlay' };
  return { type: 'network', action, id, attributes: { container: containerId, name, type } };
}

/**
 * Returns the network events for a container's start or exit. Tasks have none, because their service manages their
 * networks.
 */
export function useNotices(action: UseAction, config: ContainerConfig, ids: PredefinedIds): EngineNotice[] {
  const { id, labels, namespaces, network } = config;
  if ('com.docker.swarm.task.id' in labels || namespaces?.network !== undefined) return [];
  if (network.mode === 'routed') return network.interfaces.map((link) => useNotice(action, id, link, ids));
  const type = network.mode === 'none' ? 'null' : network.mode;
  return [
    {
      type: 'network',
      action,
      id: ids[network.mode],
      attributes: { container: id, name: network.mode, type },
    },
  ];
}

/** Emits network events for every container start, or for every exit. Returns a function that unsubscribes. */
export function watchNetworkUse(
  on: 'start' | 'die',
  runtime: Pick<ContainerRuntime, 'watch' | 'get'>,
  ids: PredefinedIds,
  notify: Notify,
): () => void {
  return runtime.watch((event) => {
    const config = event.type === on ? runtime.get(event.id)?.config : undefined;
    if (config === undefined) return;
    for (const notice of useNotices(on === 'start' ? 'connect' : 'disconnect', config, ids)) notify(notice);
  });
}

/** Which running containers are on a network. Pure. */
import type { ContainerInterface, NetworkItem } from '#libs/model';
import type { ContainerConfig } from '#libs/runtime';

export interface NetworkUser {
  config: ContainerConfig;
  link: ContainerInterface;
}

type Running = readonly ContainerConfig[];

/** Containers on a network that a user made on this node. */
export function usersOf(running: Running, networkId: string): NetworkUser[] {
  return usersBy(running, ({ network }) => network?.id === networkId);
}

/**
 * Returns the containers on a cluster network. Tasks are matched by subnet, because their interfaces have no network
 * ID.
 */
export function usersOfCluster(running: Running, item: NetworkItem): NetworkUser[] {
  return usersBy(
    running,
    (link, config) => link.network?.id === item.id || (isOfTask(config) && isTaskOn(item, link)),
  );
}

/** Whether a task's interface is on the network. */
export function isTaskOn(
  { subnet, moreSubnets = [] }: Pick<NetworkItem, 'subnet' | 'moreSubnets'>,
  link: Pick<ContainerInterface, 'subnet'>,
): boolean {
  return link.subnet === subnet || moreSubnets.some((more) => link.subnet === more.subnet);
}

/** Containers on the node's own bridge. */
export function usersOfBridge(running: Running, bridge: { subnet: string } | undefined): NetworkUser[] {
  return usersBy(
    running,
    (link, config) =>
      link.network === undefined && (!isOfTask(config) || (bridge !== undefined && isTaskOn(bridge, link))),
  );
}

function usersBy(
  running: Running,
  isOn: (link: ContainerInterface, config: ContainerConfig) => boolean,
): NetworkUser[] {
  return running.flatMap((config) =>
    config.network.interfaces.filter((link) => isOn(link, config)).map((link) => ({ config, link })),
  );
}

function isOfTask({ labels }: ContainerConfig): boolean {
  return 'com.docker.swarm.task.id' in labels;
}

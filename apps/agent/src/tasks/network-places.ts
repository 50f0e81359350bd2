/** A task's network interfaces, with the driver options that its service sets. */
import {
  bridgeNetwork,
  type ContainerId,
  type ContainerInterface,
  type NetworkId,
  type NodeLocalNetwork,
  type RevisionItem,
  type TaskItem,
} from '#libs/model';
import type { NodeNetwork } from '#libs/network';
import { requireOwnNames } from '../engine/networks/container-interfaces.js';
import type { TaskPlaces } from '../engine/networks/container-networks.js';
import { checkEndpointOptions, withOptions } from '../engine/networks/endpoint-options.js';

interface PlacedTask {
  containerId: ContainerId;
  task: Pick<TaskItem, 'networks'> & Partial<Pick<TaskItem, 'serviceId'>>;
  revision: Pick<RevisionItem, 'taskTemplate' | 'serviceLabels'>;
}

export function placesOf(
  network: Pick<NodeNetwork, 'clusterNetworks' | 'interfacesFor'>,
  { containerId, task, revision }: PlacedTask,
): ContainerInterface[] {
  const places = network.interfacesFor({ containerId, networks: task.networks });
  const asked = revision.taskTemplate.Networks?.filter(({ DriverOpts }) => DriverOpts) ?? [];
  if (asked.length === 0) return places;
  const known = network.clusterNetworks();
  const links = places.map((link, i) => {
    const id = task.networks[i]?.networkId;
    const name = known.find((item) => item.id === id)?.name;
    const { DriverOpts: options } = asked.find(({ Target }) => Target === id || Target === name) ?? {};
    if (options === undefined) return link;
    checkEndpointOptions(options);
    return withOptions(link, options);
  });
  requireOwnNames(links);
  return links;
}

const bridge: NodeLocalNetwork = {
  id: bridgeNetwork as NetworkId,
  name: bridgeNetwork,
  driver: 'bridge',
  configFrom: '',
  spec: { Name: bridgeNetwork },
};

/** Returns the task's node-local networks, with the aliases and options that the service sets for each. */
export function nodeLocalPlacesOf(
  { taskTemplate, nodeLocalNetworks = [] }: Pick<RevisionItem, 'taskTemplate' | 'nodeLocalNetworks'>,
  task: Pick<TaskItem, 'networks'> & Partial<Pick<TaskItem, 'serviceId'>>,
): TaskPlaces['nodeLocal'] {
  // A task that names no network is on the ingress network, or on the bridge while the cluster has no ingress network.
  const isOnBridge = taskTemplate.Networks?.length
    ? taskTemplate.Networks.some(({ Target }) => Target === bridgeNetwork)
    : task.networks.length === 0;
  // The default bridge has no DNS names, so it needs no aliases.
  const onBridge = isOnBridge ? [{ network: bridge, request: { aliases: [] } }] : [];
  const made = nodeLocalNetworks.map((network) => {
    const { Aliases: aliases = [], DriverOpts: driverOptions } =
      taskTemplate.Networks?.find(({ Target }) => Target === network.id || Target === network.name) ?? {};
    if (driverOptions !== undefined) checkEndpointOptions(driverOptions);
    return { network, request: { aliases, ...(driverOptions === undefined ? {} : { driverOptions }) } };
  });
  return [...onBridge, ...made];
}

/**
 * The scheduler's filters, in the order in which they are applied. The first filter that refuses a node provides the
 * explanation. Filters that SwarmKit also has use its wording (`manager/scheduler/filter.go`), because people search
 * for those messages.
 */
import { normalArchitecture, satisfiesConstraints } from '#libs/model';
import type { Demand } from './demand.js';
import { hasFree } from './claims.js';
import { hasTaskOf, type NodeLoad } from './node-load.js';

export interface Filter {
  name: string;
  /**
   * Returns false if the filter accepts every node for this demand, and can be skipped. Absent on filters that depend
   * only on the node.
   */
  concerns?(demand: Demand): boolean;
  accepts(load: NodeLoad, demand: Demand): boolean;
  explain(nodes: number): string;
}

function nodesText(count: number): string {
  return count === 1 ? '1 node' : `${count} nodes`;
}

const nodeFilters: readonly (Omit<Filter, 'accepts'> & { accepts(load: NodeLoad): boolean })[] = [
  {
    name: 'ready',
    accepts: ({ node }) =>
      node.status.state === 'ready' &&
      node.status.stopping === undefined &&
      node.spec.Availability === 'active',
    explain: (nodes) => `${nodesText(nodes)} not available for new tasks`,
  },
  {
    name: 'starts',
    accepts: ({ node }) => node.status.startFault !== true,
    explain: (nodes) => `containers cannot start on ${nodesText(nodes)}, see docker node inspect`,
  },
];

const demandFilters: readonly Required<Filter>[] = [
  {
    name: 'resources',
    concerns: ({ nanoCpus, memoryBytes, genericResources }) =>
      nanoCpus > 0 || memoryBytes > 0 || genericResources.size > 0,
    accepts: (load, demand) =>
      (demand.nanoCpus === 0 || demand.nanoCpus <= load.freeNanoCpus) &&
      (demand.memoryBytes === 0 || demand.memoryBytes <= load.freeMemoryBytes) &&
      hasFree(load, demand.genericResources),
    explain: (nodes) => `insufficient resources on ${nodesText(nodes)}`,
  },
  {
    name: 'plugins',
    concerns: ({ volumePlugins }) => volumePlugins.length > 0,
    accepts: ({ node }, { volumePlugins }) => {
      const has = node.description.engine.volumePlugins;
      return (
        has === undefined ||
        volumePlugins.every((name) => has.includes(name) || has.includes(`${name}:latest`))
      );
    },
    explain: (nodes) => `missing plugin on ${nodesText(nodes)}`,
  },
  {
    name: 'constraints',
    concerns: ({ constraints }) => constraints.length > 0,
    accepts: ({ node }, demand) => satisfiesConstraints(node, demand.constraints),
    explain: (nodes) => `scheduling constraints not satisfied on ${nodesText(nodes)}`,
  },
  {
    name: 'platform',
    concerns: ({ platforms }) => platforms.length > 0,
    accepts: ({ node }, demand) => runsOneOf(demand, node.description.platform),
    explain: (nodes) => `unsupported platform on ${nodesText(nodes)}`,
  },
  {
    name: 'encrypted networks',
    concerns: ({ isEncrypted }) => isEncrypted,
    accepts: ({ node }) => node.status.linkKey !== undefined,
    explain: (nodes) => `encrypted networks require WireGuard, which is missing on ${nodesText(nodes)}`,
  },
  {
    name: 'host port',
    concerns: ({ hostPorts }) => hostPorts.length > 0,
    accepts: (load, demand) => !demand.hostPorts.some((port) => load.hostPortsInUse.has(port)),
    explain: (nodes) => `host-mode port already in use on ${nodesText(nodes)}`,
  },
  {
    name: 'max replicas',
    concerns: ({ maxReplicasPerNode }) => maxReplicasPerNode > 0,
    accepts: (load, demand) =>
      (load.presentByService.get(demand.service.id) ?? 0) < demand.maxReplicasPerNode,
    explain: () => 'max replicas per node limit exceed',
  },
  {
    name: 'exclusive volume',
    concerns: ({ isSoleWriter }) => isSoleWriter,
    accepts: (load, { service }) => !load.presentByService.has(service.id),
    explain: (nodes) => `another replica writes to the exclusive volume on ${nodesText(nodes)}`,
  },
  {
    name: 'near',
    concerns: ({ near }) => near.length > 0,
    accepts: (load, { near }) => near.every((neighbour) => hasTaskOf(load, neighbour)),
    explain: (nodes) => `a service listed in enxame.near has no task on ${nodesText(nodes)}`,
  },
  {
    name: 'apart',
    concerns: ({ apart }) => apart.length > 0,
    accepts: (load, { apart }) => !apart.some((neighbour) => hasTaskOf(load, neighbour)),
    explain: (nodes) => `a service listed in enxame.apart has a task on ${nodesText(nodes)}`,
  },
];

const filters: readonly Filter[] = [...nodeFilters, ...demandFilters];

// An empty field of a wanted platform matches everything.
function runsOneOf(demand: Demand, has: { os: string; architecture: string }): boolean {
  return demand.platforms.some(
    ({ OS = '', Architecture = '' }) =>
      (OS === '' || OS.toLowerCase() === has.os.toLowerCase()) &&
      (Architecture === '' || normalArchitecture(Architecture) === normalArchitecture(has.architecture)),
  );
}

export function refusingFilter(
  demand: Demand,
  load: NodeLoad,
  among: readonly Filter[] = filtersFor(demand),
): Filter | undefined {
  return among.find((filter) => !filter.accepts(load, demand));
}

/** Returns only the filters that could refuse a node for this demand, which saves work with thousands of nodes. */
export function filtersFor(demand: Demand): readonly Filter[] {
  return filters.filter(({ concerns }) => concerns === undefined || concerns(demand));
}

/** Like `filtersFor`, for nodes that have already passed `takesTasks`. */
export function filtersOfTakers(demand: Demand): readonly Filter[] {
  return filters.filter(({ concerns }) => concerns?.(demand) === true);
}

/** Whether a node can accept any new task. */
export function takesTasks(load: NodeLoad): boolean {
  return nodeFilters.every(({ accepts }) => accepts(load));
}

/** Builds Docker's message for a pending task from the explanations of the filters, the most common first. */
export function explainRefusals(demand: Demand, loads: Iterable<NodeLoad>): string {
  const refusals = new Map<Filter, number>();
  const among = filtersFor(demand);
  for (const load of loads) {
    const filter = refusingFilter(demand, load, among);
    if (filter !== undefined) refusals.set(filter, (refusals.get(filter) ?? 0) + 1);
  }
  return explainCounts(refusals);
}

/** `refusals`: how many nodes each filter has refused. */
export function explainCounts(refusals: ReadonlyMap<Filter, number>): string {
  if (refusals.size === 0) return 'no suitable node';
  // Sort by the filters' order first. The second sort is stable, so ties in the count keep that order.
  const reasons = [...refusals]
    .sort(([a], [b]) => filters.indexOf(a) - filters.indexOf(b))
    .sort(([, a], [, b]) => b - a)
    .map(([filter, nodes]) => filter.explain(nodes));
  return `no suitable node (${reasons.join('; ')})`;
}

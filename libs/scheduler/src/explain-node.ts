/** Why one node cannot take a task, with names and amounts, for `enxame status` and `enxame why`. */
import { formatMemory, satisfiesConstraints, type ClusterView, type Node, type Task } from '#libs/model';
import { hasFree } from './claims.js';
import { demandOf, type Demand } from './demand.js';
import { refusingFilter } from './filters.js';
import { add, hasTaskOf, type NodeLoad } from './node-load.js';
import { NodeLoads } from './node-loads.js';

/** By filter name. A filter without an entry is explained by its own text. */
const reasons: Readonly<Record<string, (demand: Demand, load: NodeLoad) => string>> = {
  ready: (_, { node }) =>
    node.status.state === 'ready'
      ? `its availability is ${node.spec.Availability}`
      : `its state is ${node.status.state}`,
  starts: (_, { node }) => `it cannot start containers: ${node.status.message}`,
  resources: missingResources,
  plugins: ({ volumePlugins }) => `it lacks a volume plugin (needed: ${volumePlugins.join(', ')})`,
  constraints: ({ constraints }, { node }) =>
    `it does not satisfy ${constraints.filter((one) => !satisfiesConstraints(node, [one])).join(', ')}`,
  platform: (_, { node: { description } }) =>
    `the image does not support ${description.platform.os}/${description.platform.architecture}`,
  'encrypted networks': () => 'it does not have WireGuard, which encrypted networks require',
  'host port': ({ hostPorts }, { hostPortsInUse }) =>
    `another task uses host port ${hostPorts.filter((port) => hostPortsInUse.has(port)).join(', ')}`,
  'max replicas': ({ maxReplicasPerNode }) =>
    `it has reached the limit of ${maxReplicasPerNode} ${maxReplicasPerNode === 1 ? 'replica' : 'replicas'} per node`,
  'exclusive volume': () => 'another replica writes to the exclusive volume there',
  near: ({ near }, load) =>
    near
      .filter((neighbour) => !hasTaskOf(load, neighbour))
      .map(
        ({ name, service }) =>
          `it has no task of ${name}${service ? '' : ', a service that does not exist'} (enxame.near)`,
      )
      .join('; '),
  apart: ({ apart }, load) =>
    apart
      .filter((neighbour) => hasTaskOf(load, neighbour))
      .map(({ name }) => `it has a task of ${name} (enxame.apart)`)
      .join('; '),
};

/** Why a task that runs on this node breaks `enxame.near` or `enxame.apart`. They are checked only when a task is placed. */
export function whyMisplaced(demand: Demand, load: NodeLoad): string | undefined {
  if (demand.near.length + demand.apart.length === 0) return undefined;
  // Leave out the task itself, in case the service must stay apart from its own tasks.
  add(load.presentByService, demand.service.id, -1);
  const reason = reasons['near']!(demand, load) || reasons['apart']!(demand, load);
  add(load.presentByService, demand.service.id, 1);
  return reason || undefined;
}

/** Like `whyMisplaced`, for a task in the store. Costs one pass over its node's tasks. */
export function whyTaskIsMisplaced(view: ClusterView, task: Readonly<Task>): string | undefined {
  const [demand, node] = [demandOf(view, task), view.nodes.get(task.nodeId ?? '')];
  if (demand === undefined || node === undefined || demand.near.length + demand.apart.length === 0)
    return undefined;
  return whyMisplaced(
    demand,
    NodeLoads.measureWithout(view, node, () => false),
  );
}

export interface NodeRefusal {
  /** The name of the filter. */
  filter: string;
  reason: string;
}

/** Undefined if the node can take the task. Costs one pass over the node's tasks. */
export function whyNodeRefuses(
  view: ClusterView,
  task: Pick<Task, 'serviceId' | 'revisionId'> & Partial<Pick<Task, 'id'>>,
  node: Readonly<Node>,
): NodeRefusal | undefined {
  const demand = demandOf(view, task);
  if (demand === undefined) return { filter: 'service', reason: 'the service no longer exists' };
  const load = NodeLoads.measureWithout(view, node, ({ id }) => id === task.id);
  const filter = refusingFilter(demand, load);
  return filter && { filter: filter.name, reason: reasons[filter.name]?.(demand, load) ?? filter.explain(1) };
}

function missingResources(demand: Demand, load: NodeLoad): string {
  const cpus = (nanos: number): number => Math.max(Math.floor(nanos / 1e6), 0) / 1e3;
  const missing = [...demand.genericResources]
    .filter((wanted) => !hasFree(load, new Map([wanted])))
    .map(([kind]) =>
      load.node.description.resources.generic?.[kind] === undefined
        ? `it has no ${kind}`
        : `not enough free ${kind}`,
    );
  if (demand.nanoCpus > Math.max(load.freeNanoCpus, 0))
    missing.push(`the task reserves ${cpus(demand.nanoCpus)} CPUs, ${cpus(load.freeNanoCpus)} available`);
  if (demand.memoryBytes > Math.max(load.freeMemoryBytes, 0))
    missing.push(
      `the task reserves ${formatMemory(demand.memoryBytes)} of memory, ${formatMemory(load.freeMemoryBytes)} available`,
    );
  return missing.join('; ');
}

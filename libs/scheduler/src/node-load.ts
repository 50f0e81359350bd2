/** Load of a node, as the filters and the ranking see it. */
import { isTerminal, type Node, type NodeId, type RevisionId, type ServiceId, type Task } from '#libs/model';
import type { Demand } from './demand.js';
import type { Neighbour } from './labels.js';

/**
 * A node is ranked last for a revision that has failed on it this often within the window. The numbers are SwarmKit's.
 */
export const recentFailuresMax = 5;
export const recentFailuresWindowMs = 5 * 60_000;

export interface NodeLoad {
  node: Readonly<Node>;
  freeNanoCpus: number;
  freeMemoryBytes: number;
  /** Memory in use by tasks that reserve none, as the node last reported it. */
  measuredBytes: number;
  /** The number of wanted tasks (see `isWanted`) of each service. */
  presentByService: Map<ServiceId, number>;
  /** The number of wanted tasks whose replacements are being placed. They do not count for spreading. */
  outgoingByService: Map<ServiceId, number>;
  /** The number of wanted tasks, excluding the outgoing ones. */
  stayingTotal: number;
  /** The number of tasks that hold each port. It can be two while one of them is stopping. */
  hostPortsInUse: Map<string, number>;
  /**
   * The generic resources that tasks have claimed, keyed by `kind` for counted resources and `kind=name` for named
   * ones.
   */
  claimed: Map<string, number>;
  /** The times at which each revision's tasks failed on this node, by the leader's clock. */
  failuresAtMs: Map<RevisionId, number[]>;
}

export type Loads = ReadonlyMap<NodeId, NodeLoad>;

/** True if the task occupies a node: it has been placed and has not ended. */
export function holdsPlace(task: Readonly<Task>): boolean {
  const { state } = task.status;
  return task.nodeId !== undefined && state !== 'new' && state !== 'pending' && !isTerminal(state);
}

export function emptyLoad(node: Readonly<Node>): NodeLoad {
  return {
    node,
    freeNanoCpus: node.description.resources.nanoCpus,
    freeMemoryBytes: node.description.resources.memoryBytes,
    measuredBytes: 0,
    presentByService: new Map(),
    outgoingByService: new Map(),
    stayingTotal: 0,
    hostPortsInUse: new Map(),
    claimed: new Map(),
    failuresAtMs: new Map(),
  };
}

export function stayingOfService(load: NodeLoad, id: ServiceId): number {
  const present = load.presentByService.get(id) ?? 0;
  return load.outgoingByService.size === 0 ? present : present - (load.outgoingByService.get(id) ?? 0);
}

export function hasTaskOf(load: NodeLoad, { service }: Neighbour): boolean {
  return service !== undefined && load.presentByService.has(service.id);
}

export function keepsFailing(load: NodeLoad, revision: RevisionId, nowMs: number): boolean {
  if (load.failuresAtMs.size === 0) return false;
  const failures = load.failuresAtMs.get(revision);
  if (failures === undefined || failures.length < recentFailuresMax) return false;
  return failures.filter((atMs) => atMs > nowMs - recentFailuresWindowMs).length >= recentFailuresMax;
}

/** Adds a task placed in this run to the load, so that later placements see it. A `count` of -1 undoes that. */
export function countPlaced(load: NodeLoad, demand: Demand, count: 1 | -1): void {
  load.freeNanoCpus -= count * demand.nanoCpus;
  load.freeMemoryBytes -= count * demand.memoryBytes;
  for (const port of demand.hostPorts) add(load.hostPortsInUse, port, count);
  add(load.presentByService, demand.service.id, count);
  load.stayingTotal += count;
}

/** Marks a wanted task as outgoing. A `count` of -1 undoes that. */
export function countOutgoing(load: NodeLoad, id: ServiceId, count: 1 | -1): void {
  add(load.outgoingByService, id, count);
  load.stayingTotal -= count;
}

/** Adds to a counter. A counter that reaches zero is deleted, so `has` means that the count is not zero. */
export function add<Key>(counts: Map<Key, number>, key: Key, count: number): void {
  const sum = (counts.get(key) ?? 0) + count;
  if (sum === 0) counts.delete(key);
  else counts.set(key, sum);
}

/** Load of a node, as the filters and the ranking see it. */
import { isTerminal, type Node, type NodeId, type RevisionId, type ServiceId, type Task } from '#libs/model';
import type { Demand } from './demand.js';
import type { Neighbour } from './labels.js';

/** A service version that failed this often on a node within the window goes there last. SwarmKit's numbers. */
export const recentFailuresMax = 5;
export const recentFailuresWindowMs = 5 * 60_000;

export interface NodeLoad {
  node: Readonly<Node>;
  freeNanoCpus: number;
  freeMemoryBytes: number;
  /** Memory in use by tasks that reserve none, as the node last reported it. */
  measuredBytes: number;
  /** Wanted tasks. */
  presentByService: Map<ServiceId, number>;
  /** Wanted tasks whose replacements are being placed: they do not count for spreading. */
  outgoingByService: Map<ServiceId, number>;
  /** All wanted tasks but the outgoing ones. */
  stayingTotal: number;
  /** How many tasks hold each port: two may while one of them stops. */
  hostPortsInUse: Map<string, number>;
  /** Generic resources of tasks: how many of a `kind`, and each `kind=name`. */
  claimed: Map<string, number>;
  /** When tasks of a version failed here, by the clock of the leader. */
  failuresAtMs: Map<RevisionId, number[]>;
}

export type Loads = ReadonlyMap<NodeId, NodeLoad>;

/** True for a task that a node carries: placed and not ended. */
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

/** Counts a task placed in this run, so that the next one sees it; with -1 it is taken back. */
export function countPlaced(load: NodeLoad, demand: Demand, count: 1 | -1): void {
  load.freeNanoCpus -= count * demand.nanoCpus;
  load.freeMemoryBytes -= count * demand.memoryBytes;
  for (const port of demand.hostPorts) add(load.hostPortsInUse, port, count);
  add(load.presentByService, demand.service.id, count);
  load.stayingTotal += count;
}

/** Counts a wanted task as outgoing; with -1 it stays again. */
export function countOutgoing(load: NodeLoad, id: ServiceId, count: 1 | -1): void {
  add(load.outgoingByService, id, count);
  load.stayingTotal -= count;
}

/** Counters at zero go, so that `has` means more than none. */
export function add<Key>(counts: Map<Key, number>, key: Key, count: number): void {
  const sum = (counts.get(key) ?? 0) + count;
  if (sum === 0) counts.delete(key);
  else counts.set(key, sum);
}

/**
 * The load of every node, updated incrementally from the store, so the cost of a change does not depend on the
 * cluster's size. Following all changes from the beginning gives the same loads as measuring a view.
 */
import {
  isWanted,
  isTerminal,
  type AppliedChange,
  type ClusterView,
  type Node,
  type NodeId,
  type RevisionId,
  type StatsReport,
  type Task,
  type TaskId,
} from '#libs/model';
import { countClaim } from './claims.js';
import { hostPortsOf, reservationOf } from './demand.js';
import { takesTasks } from './filters.js';
import { measuredStepBytes } from './fullness.js';
import { LoadOrder } from './load-order.js';
import { add, emptyLoad, holdsPlace, type Loads, type NodeLoad } from './node-load.js';
import type { Refusals } from './refusals.js';

interface Reservation {
  nanoCpus: number;
  memoryBytes: number;
}

export class NodeLoads {
  readonly #loads = new Map<NodeId, NodeLoad>();
  /**
   * Each revision's reserved resources. They are cached because a task may be deleted together with its revision, and
   * its reservation must still be subtracted.
   */
  readonly #reservations = new Map<RevisionId, Reservation>();
  /** The host ports that each task holds. */
  readonly #portsHeld = new Map<TaskId, readonly string[]>();
  #sorted: NodeLoad[] | undefined;
  #takers: NodeLoad[] | undefined;
  #order: LoadOrder | undefined;
  /**
   * By task group, the refusals for tasks that the last scheduler run could not place. They are notified of every
   * change.
   */
  readonly refusals = new Map<string, Refusals>();

  static measure(view: ClusterView): NodeLoads {
    const loads = new NodeLoads();
    for (const _ of loads.measureInSteps(view));
    return loads;
  }

  /** Fills an empty `NodeLoads`, one node per step. */
  *measureInSteps(view: ClusterView): Generator<void, void> {
    for (const node of view.nodes.all()) {
      this.#addNode(view, node);
      yield;
    }
  }

  /** Load of a node as if some tasks had left it. */
  static measureWithout(
    view: ClusterView,
    node: Readonly<Node>,
    leaves: (task: Readonly<Task>) => boolean,
  ): NodeLoad {
    const loads = new NodeLoads();
    const load = emptyLoad(node);
    loads.#loads.set(node.id, load);
    for (const task of view.tasksOfNode(node.id)) if (!leaves(task)) loads.#countTask(view, task, 1);
    return load;
  }

  get byNode(): Loads {
    return this.#loads;
  }

  /** In ascending order of node id. */
  all(): readonly NodeLoad[] {
    this.#sorted ??= [...this.#loads.values()].sort((a, b) => (a.node.id < b.node.id ? -1 : 1));
    return this.#sorted;
  }

  /** The nodes that can accept new tasks. */
  takers(): readonly NodeLoad[] {
    this.#takers ??= this.all().filter(takesTasks);
    return this.#takers;
  }

  /** The nodes that can accept new tasks, ordered by fullness. */
  order(): LoadOrder {
    this.#order ??= new LoadOrder(this.takers());
    return this.#order;
  }

  /** Must be called after a load has changed. */
  changed(load: NodeLoad): void {
    this.#order?.changed(load);
    for (const refusals of this.refusals.values()) refusals.changed(load);
  }

  /**
   * Records a node's report of its services' memory use. Until the first report, a new leader ranks by reservations
   * alone.
   */
  noteUsage(view: ClusterView, nodeId: NodeId, { services }: Pick<StatsReport, 'services'>): void {
    const load = this.#loads.get(nodeId);
    if (load === undefined) return;
    let bytes = 0;
    for (const [id, [, memoryBytes]] of Object.entries(services))
      if (!view.services.get(id)?.spec.TaskTemplate.Resources?.Reservations?.MemoryBytes)
        bytes += memoryBytes;
    load.measuredBytes = bytes - (bytes % measuredStepBytes);
    this.#order?.changed(load);
  }

  /** `view` shows the store after the changes. */
  follow(view: ClusterView, changes: readonly AppliedChange[]): void {
    const measured = new Set<NodeId>();
    for (const change of changes) {
      if (change.table === 'nodes' && this.#followNode(view, change)) measured.add(change.id);
    }
    for (const change of changes) {
      if (change.table !== 'tasks') continue;
      const { before, after } = change;
      if (before !== undefined && after !== undefined && weighsTheSame(before, after)) continue;
      if (before?.nodeId !== undefined && !measured.has(before.nodeId)) this.#countTask(view, before, -1);
      if (after?.nodeId !== undefined && !measured.has(after.nodeId)) this.#countTask(view, after, 1);
    }
    for (const change of changes) {
      if (change.table === 'revisions' && change.after === undefined) this.#reservations.delete(change.id);
      if (change.table !== 'services') continue;
      const portsBefore = change.before === undefined ? [] : hostPortsOf(change.before);
      const portsAfter = change.after === undefined ? [] : hostPortsOf(change.after);
      if (portsBefore.join() === portsAfter.join()) continue;
      for (const task of view.tasksOfService(change.id)) {
        this.#releasePorts(task);
        if (holdsPlace(task)) this.#holdPorts(view, task);
        const load = task.nodeId === undefined ? undefined : this.#loads.get(task.nodeId);
        if (load !== undefined) this.changed(load);
      }
    }
  }

  /** Returns true if the node is new, in which case all its tasks have been counted from the view. */
  #followNode(view: ClusterView, change: AppliedChange & { table: 'nodes' }): boolean {
    const { id, after } = change;
    const load = this.#loads.get(id);
    if (after === undefined) {
      if (load !== undefined) for (const refusals of this.refusals.values()) refusals.removed(load);
      this.#takersChanged();
      this.#loads.delete(id);
      this.#sorted = undefined;
      return false;
    }
    if (load === undefined) {
      // Read the new node from the view, because a later change may have updated or removed it.
      const node = view.nodes.get(id);
      if (node !== undefined) this.#addNode(view, node);
      return node !== undefined;
    }
    const { nanoCpus, memoryBytes } = load.node.description.resources;
    load.freeNanoCpus += after.description.resources.nanoCpus - nanoCpus;
    load.freeMemoryBytes += after.description.resources.memoryBytes - memoryBytes;
    const tookTasks = takesTasks(load);
    load.node = after;
    if (takesTasks(load) !== tookTasks) this.#takersChanged();
    this.changed(load);
    return false;
  }

  #takersChanged(): void {
    this.#takers = undefined;
    this.#order = undefined;
  }

  #addNode(view: ClusterView, node: Readonly<Node>): void {
    const load = emptyLoad(node);
    this.#loads.set(node.id, load);
    this.#takersChanged();
    this.changed(load);
    this.#sorted = undefined;
    for (const task of view.tasksOfNode(node.id)) {
      this.#portsHeld.delete(task.id);
      this.#countTask(view, task, 1);
    }
  }

  #countTask(view: ClusterView, task: Readonly<Task>, count: 1 | -1): void {
    const load = task.nodeId === undefined ? undefined : this.#loads.get(task.nodeId);
    if (load === undefined) return;
    if (isTerminal(task.status.state)) countFailure(load, task, count);
    if (!holdsPlace(task)) return;
    this.changed(load);
    const { nanoCpus, memoryBytes } = this.#reservationOf(view, task.revisionId);
    load.freeNanoCpus -= count * nanoCpus;
    load.freeMemoryBytes -= count * memoryBytes;
    if (task.genericResources) countClaim(load, task.genericResources, count);
    if (count === 1) this.#holdPorts(view, task);
    else this.#releasePorts(task);
    // A task that was asked to stop holds its memory and ports until it has stopped, but no longer counts for spreading.
    if (!isWanted(task)) return;
    add(load.presentByService, task.serviceId, count);
    load.stayingTotal += count;
  }

  #reservationOf(view: ClusterView, id: RevisionId): Reservation {
    const known = this.#reservations.get(id);
    if (known !== undefined) return known;
    const revision = view.revisions.get(id);
    if (revision === undefined) return { nanoCpus: 0, memoryBytes: 0 };
    const reservation = reservationOf(revision);
    this.#reservations.set(id, reservation);
    return reservation;
  }

  #holdPorts(view: ClusterView, task: Readonly<Task>): void {
    const service = view.services.get(task.serviceId);
    const ports = service?.spec.EndpointSpec?.Ports === undefined ? [] : hostPortsOf(service);
    const load = task.nodeId === undefined ? undefined : this.#loads.get(task.nodeId);
    if (ports.length === 0 || load === undefined) return;
    this.#portsHeld.set(task.id, ports);
    for (const port of ports) add(load.hostPortsInUse, port, 1);
  }

  #releasePorts(task: Readonly<Task>): void {
    const ports = this.#portsHeld.get(task.id);
    if (ports === undefined) return;
    this.#portsHeld.delete(task.id);
    const load = task.nodeId === undefined ? undefined : this.#loads.get(task.nodeId);
    if (load !== undefined) for (const port of ports) add(load.hostPortsInUse, port, -1);
  }
}

/**
 * True if the change does not affect the load. That covers a task's state changes between its placement and the request
 * to stop, which are the most common changes.
 */
function weighsTheSame(before: Readonly<Task>, after: Readonly<Task>): boolean {
  return (
    holdsPlace(before) &&
    holdsPlace(after) &&
    isWanted(before) === isWanted(after) &&
    before.nodeId === after.nodeId &&
    before.genericResources === after.genericResources
  );
}

function countFailure(load: NodeLoad, task: Readonly<Task>, count: 1 | -1): void {
  const { state, atMs } = task.status;
  if (state !== 'failed' && state !== 'rejected') return;
  const times = load.failuresAtMs.get(task.revisionId) ?? [];
  // Keep the list sorted, so that the result does not depend on the order of the changes.
  if (count === 1) times.splice(times.findLastIndex((earlier) => earlier <= atMs) + 1, 0, atMs);
  else if (times.includes(atMs)) times.splice(times.indexOf(atMs), 1);
  if (times.length === 0) load.failuresAtMs.delete(task.revisionId);
  else load.failuresAtMs.set(task.revisionId, times);
}

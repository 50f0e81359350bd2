/**
 * Keeps a service reachable when its only running tasks are on nodes that count as down because their agents are slow
 * to restart. Those containers still serve, so they stay endpoints until another task runs, and are not stopped before
 * that, also if their agent returns first. A task that its successor cannot run beside is kept only while its node is
 * down, and one that writes data only while no other copy of that data can come into use. One that reads data is
 * kept until that data is about to be replaced.
 */
import {
  heartbeatFailure,
  isTerminal,
  isWanted,
  settingsOf,
  type ClusterView,
  type Node,
  type NodeId,
  type ServiceId,
  type Task,
  type TaskId,
} from '#libs/model';
import { dataMountsOf, hasStandbyOrLease, isWriter, lockHolding } from '#libs/orchestrator';
import { mayBalanceTo } from './assignment-items.js';

/** The longest time that a task is kept, counted from when this leader first saw its node down. */
export const keptMsMax = 60_000;
/** The scheduler's time to place a waiting successor on a node that has returned. */
const placingMs = 5_000;

export interface LastEndpointsOptions {
  nowMs(): number;
  /** True if the node's agent is connected or expected back, or if a new leader cannot tell yet. */
  mayBeUp(nodeId: NodeId): boolean;
  /** True if the task's node may have been told to stop it. */
  mayBeStopping(taskId: TaskId): boolean;
}

interface Candidate {
  sinceMs: number;
  /** When the task's node was last seen to be down. */
  downAtMs: number;
  /** Set if an earlier leader declared the node down. */
  isInherited: boolean;
}

/** True if one of the task's volumes has a standby or a lease, which may come from another service's label. */
const sharesStandby = (view: ClusterView, task: Readonly<Task>): boolean =>
  dataMountsOf(view, task).some(({ localVolume }) => localVolume && hasStandbyOrLease(view, localVolume));

export class LastEndpoints {
  readonly #options: LastEndpointsOptions;
  /** No entry is empty. */
  readonly #candidates = new Map<ServiceId, Map<TaskId, Candidate>>();
  readonly #kept = new Map<ServiceId, ReadonlySet<TaskId>>();

  constructor(options: LastEndpointsOptions) {
    this.#options = options;
  }

  /**
   * Call for every node at the start of a term. A new leader cannot know whether the machine of a node that has just
   * gone down is up. It assumes so, because the service has no other task to offer.
   */
  inherit(view: ClusterView, { id, status, updatedAtMs }: Readonly<Node>): void {
    if (status.state !== 'down' || status.message !== heartbeatFailure) return;
    if (Math.abs(this.#options.nowMs() - updatedAtMs) < keptMsMax) this.#addTasksOf(view, id, true);
  }

  /** Call when a node has been declared down. */
  nodeWentDown(view: ClusterView, nodeId: NodeId): void {
    if (this.#options.mayBeUp(nodeId)) this.#addTasksOf(view, nodeId, false);
  }

  #addTasksOf(view: ClusterView, nodeId: NodeId, isInherited: boolean): void {
    const { nowMs, mayBeStopping } = this.#options;
    for (const task of view.tasksOfNode(nodeId)) {
      if (task.status.state !== 'running' || mayBeStopping(task.id)) continue;
      const candidates = this.#candidates.get(task.serviceId) ?? new Map<TaskId, Candidate>();
      candidates.set(task.id, { sinceMs: nowMs(), downAtMs: nowMs(), isInherited });
      this.#candidates.set(task.serviceId, candidates);
    }
  }

  /** The services to update as time passes. */
  services(): Iterable<ServiceId> {
    return this.#candidates.keys();
  }

  keptOf(serviceId: ServiceId): ReadonlySet<TaskId> | undefined {
    return this.#kept.get(serviceId);
  }

  /** Decides again which of the service's tasks are kept. */
  update(view: ClusterView, serviceId: ServiceId): void {
    const candidates = this.#candidates.get(serviceId);
    if (candidates === undefined) return;
    const nowMs = this.#options.nowMs();
    const spec = view.services.get(serviceId)?.spec;
    const tasks = spec === undefined ? [] : view.tasksOfService(serviceId);
    const isServed = tasks.some(
      (task) =>
        isWanted(task) && task.status.state === 'running' && mayBalanceTo(view.nodes.get(task.nodeId ?? '')),
    );
    // Leave out successors that wait for another task to stop, because that task might be a kept one.
    const coming = tasks.filter(
      (task) => isWanted(task) && !isTerminal(task.status.state) && task.startGate?.afterTask === undefined,
    );
    // If no successor has a node, keep tasks only for `placingMs`: a successor may need a kept task's port or memory.
    const isPlaced = coming.some(({ status }) => status.state !== 'pending');
    // A global service gets its next task only when the node is back.
    const isComing = coming.length > 0 || spec?.Mode?.Global !== undefined;
    const asksForStandby = spec !== undefined && settingsOf(spec).standby.intervalMs !== undefined;
    const kept = new Set<TaskId>();
    for (const [id, candidate] of candidates) {
      const task = view.tasks.get(id);
      const isDown = !mayBalanceTo(view.nodes.get(task?.nodeId ?? ''));
      if (isDown) candidate.downAtMs = nowMs;
      const writes = task && (isWriter(view, task) || task.status.container?.hasAnonymousVolumes);
      const isElsewhere = ({ nodeId, status }: Readonly<Task>): boolean =>
        nodeId !== undefined && nodeId !== task?.nodeId && !isTerminal(status.state);
      if (
        task === undefined ||
        (writes && (asksForStandby || sharesStandby(view, task) || tasks.some(isElsewhere))) ||
        // A promotion waits until all tasks of its volumes have left the load balancers.
        lockHolding(view, task) !== undefined ||
        // On the host network, the successor needs the same ports.
        (!isDown && (writes || task.networks.length === 0)) ||
        nowMs - candidate.sinceMs >= keptMsMax ||
        !this.#serves(task, candidate, isDown)
      )
        candidates.delete(id);
      else if (!isServed && isComing && (isPlaced || nowMs - candidate.downAtMs < placingMs)) kept.add(id);
    }
    if (candidates.size === 0) this.#candidates.delete(serviceId);
    if (kept.size === 0) this.#kept.delete(serviceId);
    else this.#kept.set(serviceId, kept);
  }

  /** True if the task's container can still serve requests, although the task no longer counts as an endpoint. */
  #serves(task: Readonly<Task>, { isInherited }: Candidate, isDown: boolean): boolean {
    if (task.status.state !== 'running' || task.nodeId === undefined) return false;
    if (!isInherited && !this.#options.mayBeUp(task.nodeId)) return false;
    return isDown || (!isWanted(task) && !this.#options.mayBeStopping(task.id));
  }
}

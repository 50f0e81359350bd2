/**
 * Delays a task's stop signal until the task has left all load balancers. A running task that must stop is first
 * removed from the load balancers of all nodes. Its own node is told to stop it only when each node has acknowledged a
 * generation without it.
 *
 * The gate waits for every node that is not down, because any of them may still send connections to the task. A node
 * whose session broke keeps balancing with the rules in its kernel, so the gate waits until it reconnects and
 * acknowledges, or is declared down. A node delays a stop for at most `waitMsMax`. That time does not start while its
 * agent is restarting, and such a node is waited for even if it has been declared down.
 *
 * HTTP gateways also report the removed tasks that still have requests in flight. Such a task waits until those have
 * ended, for at most its stop grace period. That period begins when the last node has stopped sending to the task.
 */
import type { NodeId, Task, TaskId } from '#libs/model';
import { announcedRestartGraceMs } from './node-states.js';

const urgentWaitMs = 1_000;

export interface GateNodes {
  /** Every node that may have the task in its balancer. */
  all(): Iterable<NodeId>;
  /** True if the node still balances with assignments older than this generation. */
  isBehind(nodeId: NodeId, generation: number): boolean;
  /** True if the node's agent is expected back. The node keeps sending connections to the task meanwhile. */
  isRestarting?(nodeId: NodeId): boolean;
  /** True if no task can serve until this one has stopped, so that a silent node would prolong an outage. */
  isUrgent?: boolean;
  /** A node whose gateway still has a request in flight to the task, and how long the task may wait for it. */
  requestsTo?(taskId: TaskId): { nodeId: NodeId; graceMs: number } | undefined;
  /**
   * Caches the first lagging node by generation, because many tasks of a service often leave together and are checked
   * in one batch.
   */
  found?: Map<number, NodeId | undefined>;
}

export type GateVerdict = { open: true } | { open: false; waitingFor?: NodeId; untilMs: number };

interface Exclusion {
  generation: number;
  atMs: number;
  /** When the gate last waited for a restarting agent. */
  restartAtMs?: number;
  /** When the wait for the nodes' acknowledgements ended. */
  removedAtMs?: number;
  /** A node that was behind at the last check. As long as it still is, no other node needs to be checked. */
  waitingFor?: NodeId | undefined;
}

/** True if the task may be in a load balancer, and must be removed from it before it stops. */
export function mustLeaveFirst(task: Readonly<Task>): boolean {
  return (
    task.status.state === 'running' && (task.desiredState === 'shutdown' || task.desiredState === 'remove')
  );
}

export class RemovalGate {
  readonly #waitMsMax: () => number;
  /** For each task, the first generation without it, and when that generation was sent. */
  readonly #excluded = new Map<TaskId, Exclusion>();
  /**
   * The same tasks, keyed by the node that each was last waiting for. The key is undefined for tasks that have not been
   * checked yet.
   */
  readonly #behind = new Map<NodeId | undefined, Set<TaskId>>();
  /** How much of its stop grace period each task that may stop has used. */
  readonly #opened = new Map<TaskId, number>();

  constructor(options: { waitMsMax: () => number }) {
    this.#waitMsMax = options.waitMsMax;
  }

  /** Returns the tasks that are excluded from the sent assignments, but may not stop yet. */
  waiting(): TaskId[] {
    return [...this.#excluded.keys()];
  }

  /**
   * Returns the tasks that are waiting for this node. For undefined, returns the tasks that have not been checked yet.
   */
  waitingFor(nodeId: NodeId | undefined): TaskId[] {
    return [...(this.#behind.get(nodeId) ?? [])];
  }

  get isAnyoneWaiting(): boolean {
    return this.#excluded.size > 0;
  }

  /** Records the first generation that excludes a task. Later calls for the same task have no effect. */
  exclude(taskId: TaskId, options: { generation: number; nowMs: number }): void {
    if (this.#opened.has(taskId) || this.#excluded.has(taskId)) return;
    const exclusion = { generation: options.generation, atMs: options.nowMs };
    this.#excluded.set(taskId, exclusion);
    this.#wait(taskId, exclusion, undefined);
  }

  knows(taskId: TaskId): boolean {
    return this.#opened.has(taskId) || this.#excluded.has(taskId);
  }

  isOpen(taskId: TaskId): boolean {
    return this.#opened.has(taskId);
  }

  /** Undefined until the gate is open. */
  waitedMs(taskId: TaskId): number | undefined {
    return this.#opened.get(taskId);
  }

  /** Re-evaluates the gate for one task. Once open, a gate stays open. */
  check(taskId: TaskId, nodes: GateNodes, nowMs: number): GateVerdict {
    if (this.#opened.has(taskId)) return { open: true };
    const excluded = this.#excluded.get(taskId);
    if (!excluded) return { open: false, untilMs: Number.POSITIVE_INFINITY };
    const waitingFor = nodeBehind(excluded, nodes);
    // Restart the wait while the agent restarts, but only up to a limit: it may keep restarting and never acknowledge.
    if (waitingFor !== undefined && nodes.isRestarting?.(waitingFor))
      excluded.restartAtMs = Math.min(nowMs, excluded.atMs + announcedRestartGraceMs);
    const untilMs = nodes.isUrgent
      ? excluded.atMs + urgentWaitMs
      : (excluded.restartAtMs ?? excluded.atMs) + this.#waitMsMax();
    if (waitingFor !== undefined && nowMs < untilMs) {
      this.#wait(taskId, excluded, waitingFor);
      return { open: false, waitingFor, untilMs };
    }
    excluded.removedAtMs ??= excluded.waitingFor === undefined ? excluded.atMs : nowMs;
    const { removedAtMs } = excluded;
    const requests = nodes.requestsTo?.(taskId);
    if (requests !== undefined && nowMs < removedAtMs + requests.graceMs) {
      this.#wait(taskId, excluded, requests.nodeId);
      return { open: false, waitingFor: requests.nodeId, untilMs: removedAtMs + requests.graceMs };
    }
    this.#end(taskId);
    this.#opened.set(taskId, nowMs - removedAtMs);
    return { open: true };
  }

  /** Call when the task has ended or was deleted. */
  forget(taskId: TaskId): void {
    this.#end(taskId);
    this.#opened.delete(taskId);
  }

  #wait(taskId: TaskId, excluded: Exclusion, waitingFor: NodeId | undefined): void {
    if (waitingFor !== excluded.waitingFor) this.#drop(taskId, excluded);
    excluded.waitingFor = waitingFor;
    const tasks = this.#behind.get(waitingFor);
    if (tasks === undefined) this.#behind.set(waitingFor, new Set([taskId]));
    else tasks.add(taskId);
  }

  #end(taskId: TaskId): void {
    const excluded = this.#excluded.get(taskId);
    if (excluded !== undefined) this.#drop(taskId, excluded);
    this.#excluded.delete(taskId);
  }

  #drop(taskId: TaskId, { waitingFor }: Exclusion): void {
    const tasks = this.#behind.get(waitingFor);
    tasks?.delete(taskId);
    if (tasks?.size === 0) this.#behind.delete(waitingFor);
  }
}

function nodeBehind({ generation, waitingFor }: Exclusion, nodes: GateNodes): NodeId | undefined {
  if (waitingFor !== undefined && nodes.isBehind(waitingFor, generation)) return waitingFor;
  if (nodes.found?.has(generation)) return nodes.found.get(generation);
  const behind = firstBehind(nodes, generation);
  nodes.found?.set(generation, behind);
  return behind;
}

function firstBehind(nodes: GateNodes, generation: number): NodeId | undefined {
  for (const nodeId of nodes.all()) if (nodes.isBehind(nodeId, generation)) return nodeId;
  return undefined;
}

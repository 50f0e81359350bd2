/**
 * Removal before the stop signal: a running task that is to stop first leaves the balancers of all nodes; only when
 * each node has acknowledged a generation without it is the task's own node told to stop it.
 *
 * Waited for are all nodes that may still send it connections: every node that is not down. A node whose session
 * broke still balances with what its kernel has, so it is waited for until it comes back and acknowledges, or is
 * declared down. A node holds up a stop for `waitMsMax` at most. While its agent restarts, that time does not begin to run.
 *
 * HTTP gateways also report the removed tasks that still have requests in flight. Such a task waits until those have ended, for its
 * stop grace period at most.
 */
import type { NodeId, Task, TaskId } from '#libs/model';
import { announcedRestartGraceMs } from './node-states.js';

export interface GateNodes {
  /** Every node that may have the task in its balancer. */
  all(): Iterable<NodeId>;
  /** True: the node still sends connections by an older set than that of this generation. */
  isBehind(nodeId: NodeId, generation: number): boolean;
  /** True: the node's agent is expected back, and the node keeps sending connections to the task meanwhile. */
  isRestarting?(nodeId: NodeId): boolean;
  /** A node whose gateway still has a request in flight to the task, and how long the task may wait for it. */
  requestsTo?(taskId: TaskId): { nodeId: NodeId; graceMs: number } | undefined;
  /** What a look at all of them gave, by generation: a hundred tasks of a service leave together, and ask in one go. */
  found?: Map<number, NodeId | undefined>;
}

export type GateVerdict = { open: true } | { open: false; waitingFor?: NodeId; untilMs: number };

interface Exclusion {
  generation: number;
  atMs: number;
  /** When it last waited for an agent that restarts. */
  restartAtMs?: number;
  /** A node that was behind at the last look: while it is, nobody else has to be looked at. */
  waitingFor?: NodeId | undefined;
}

/** True when a task could be in a balancer and is to leave it. */
export function mustLeaveFirst(task: Readonly<Task>): boolean {
  return (
    task.status.state === 'running' && (task.desiredState === 'shutdown' || task.desiredState === 'remove')
  );
}

export class RemovalGate {
  readonly #waitMsMax: () => number;
  /** First generation without each task, and when it was sent. */
  readonly #excluded = new Map<TaskId, Exclusion>();
  /** The same tasks by the node that each was last seen waiting for; undefined: nobody has looked yet. */
  readonly #behind = new Map<NodeId | undefined, Set<TaskId>>();
  /** How long each task that may stop has waited. */
  readonly #opened = new Map<TaskId, number>();

  constructor(options: { waitMsMax: () => number }) {
    this.#waitMsMax = options.waitMsMax;
  }

  /** Tasks that are out of the sent sets but not yet allowed to stop. */
  waiting(): TaskId[] {
    return [...this.#excluded.keys()];
  }

  /** Those that nothing opens as long as this node is behind. Undefined: those not looked at yet. */
  waitingFor(nodeId: NodeId | undefined): TaskId[] {
    return [...(this.#behind.get(nodeId) ?? [])];
  }

  get isAnyoneWaiting(): boolean {
    return this.#excluded.size > 0;
  }

  /** Notes the generation that first left a task out. Later calls for the same task change nothing. */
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

  /** Asks again for one task. An opened gate stays open. */
  check(taskId: TaskId, nodes: GateNodes, nowMs: number): GateVerdict {
    if (this.#opened.has(taskId)) return { open: true };
    const excluded = this.#excluded.get(taskId);
    if (!excluded) return { open: false, untilMs: Number.POSITIVE_INFINITY };
    const waitingFor = nodeBehind(excluded, nodes);
    // The limit is for an agent that keeps restarting without ever acknowledging.
    if (waitingFor !== undefined && nodes.isRestarting?.(waitingFor))
      excluded.restartAtMs = Math.min(nowMs, excluded.atMs + announcedRestartGraceMs);
    const untilMs = (excluded.restartAtMs ?? excluded.atMs) + this.#waitMsMax();
    if (waitingFor !== undefined && nowMs < untilMs) {
      this.#wait(taskId, excluded, waitingFor);
      return { open: false, waitingFor, untilMs };
    }
    const requests = nodes.requestsTo?.(taskId);
    if (requests !== undefined && nowMs < excluded.atMs + requests.graceMs) {
      this.#wait(taskId, excluded, requests.nodeId);
      return { open: false, waitingFor: requests.nodeId, untilMs: excluded.atMs + requests.graceMs };
    }
    this.#end(taskId);
    this.#opened.set(taskId, nowMs - excluded.atMs);
    return { open: true };
  }

  /** The task has ended or is gone. */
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

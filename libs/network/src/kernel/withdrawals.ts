/**
 * Endpoints that this node does not use although the leader still lists them: dead tasks, tasks on unreachable nodes,
 * and its own tasks while it shuts down.
 */
import type { BalanceItem } from '#libs/model';
import type { NetworkProgram } from '../contract.js';

export class Withdrawals {
  readonly #withdrawn = new Set<string>();
  /** Tasks that are endpoints in the newest program. */
  #endpoints: ReadonlySet<string> = new Set();

  /** Nodes that do not answer probes. */
  unreachable: ReadonlySet<string> = new Set();
  /** This machine is shutting down. */
  isStopping = false;

  /** The tasks to leave out. A service with no endpoint on a reachable node keeps them all: the probes may be wrong. */
  tasksIn({ balance, self }: NetworkProgram): ReadonlySet<string> {
    const avoided = this.isStopping ? new Set([...this.unreachable, self]) : this.unreachable;
    if (avoided.size === 0) return this.#withdrawn;
    const tasks = new Set(this.#withdrawn);
    for (const { endpoints } of balance) {
      if (endpoints.every(({ nodeId, taskId }) => avoided.has(nodeId) || tasks.has(taskId))) continue;
      for (const { nodeId, taskId } of endpoints) if (avoided.has(nodeId)) tasks.add(taskId);
    }
    return tasks;
  }

  /** Records a program from the leader. Returns true if it removes an endpoint. */
  follow({ balance }: NetworkProgram): boolean {
    const endpoints = new Set(
      balance.flatMap((item) => item.endpoints.map((endpoint) => endpoint.taskId as string)),
    );
    // A dead task never runs again, so it stays withdrawn until the leader stops listing it.
    for (const taskId of this.#withdrawn) if (!endpoints.has(taskId)) this.#withdrawn.delete(taskId);
    let hasLost = false;
    for (const taskId of this.#endpoints) hasLost ||= !endpoints.has(taskId);
    this.#endpoints = endpoints;
    return hasLost;
  }

  /** Withdraws a task. Returns false if it is not an endpoint. */
  add(taskId: string): boolean {
    if (!this.#endpoints.has(taskId)) return false;
    this.#withdrawn.add(taskId);
    return true;
  }

  /** The program without the endpoints of withdrawn tasks. */
  without(program: NetworkProgram): NetworkProgram {
    const tasks = this.tasksIn(program);
    if (tasks.size === 0) return program;
    return { ...program, balance: program.balance.map((item) => withoutEndpoints(item, tasks)) };
  }
}

/** Returns the same object if it has none of these tasks. */
export function withoutEndpoints(item: BalanceItem, tasks: ReadonlySet<string>): BalanceItem {
  if (tasks.size === 0 || !item.endpoints.some(({ taskId }) => tasks.has(taskId))) return item;
  return { ...item, endpoints: item.endpoints.filter(({ taskId }) => !tasks.has(taskId)) };
}

/** Tasks whose endpoint is dead although the leader does not know it yet. */
import type { BalanceItem } from '#libs/model';
import type { NetworkProgram } from '../contract.js';

export class Withdrawals {
  readonly #withdrawn = new Set<string>();
  /** Tasks that are endpoints in the newest program. */
  #endpoints: ReadonlySet<string> = new Set();

  get tasks(): ReadonlySet<string> {
    return this.#withdrawn;
  }

  /** Follows a program of the leader's. True when an endpoint has gone with it. */
  follow({ balance }: NetworkProgram): boolean {
    const endpoints = new Set(
      balance.flatMap((item) => item.endpoints.map((endpoint) => endpoint.taskId as string)),
    );
    // A task never runs again once it is dead, so it stays withdrawn until the leader's own list lacks it.
    for (const taskId of this.#withdrawn) if (!endpoints.has(taskId)) this.#withdrawn.delete(taskId);
    let hasLost = false;
    for (const taskId of this.#endpoints) hasLost ||= !endpoints.has(taskId);
    this.#endpoints = endpoints;
    return hasLost;
  }

  /** False for a task that is no endpoint. */
  add(taskId: string): boolean {
    if (!this.#endpoints.has(taskId)) return false;
    this.#withdrawn.add(taskId);
    return true;
  }

  /** The program without the endpoints of withdrawn tasks. */
  without(program: NetworkProgram): NetworkProgram {
    if (this.#withdrawn.size === 0) return program;
    return { ...program, balance: program.balance.map((item) => withoutEndpoints(item, this.#withdrawn)) };
  }
}

/** The same object where it has none of these tasks. */
export function withoutEndpoints(item: BalanceItem, tasks: ReadonlySet<string>): BalanceItem {
  if (tasks.size === 0 || !item.endpoints.some(({ taskId }) => tasks.has(taskId))) return item;
  return { ...item, endpoints: item.endpoints.filter(({ taskId }) => !tasks.has(taskId)) };
}

/**
 * Finds the tasks whose requests HAProxy had to retry. The log names only the server that was tried last, so a task that refuses
 * every connection would never show a failure there.
 */
import { taskOfServer, type DesiredState } from '#libs/gateway';
import type { ServiceId, TaskId } from '#libs/model';
import type { Haproxy } from './haproxy.js';

/** Columns of `show stat`. */
const columns = { server: 1, retries: 15, redispatches: 16 };

export class RetriedServers {
  readonly #routes = new Set<string>();
  /** HAProxy's counters at the previous read, by backend and server. */
  readonly #counts = new Map<string, ReadonlyMap<string, number>>();

  /** Records that a request of this route was retried. */
  note(route: string): void {
    this.#routes.add(route);
  }

  /** Returns the failed attempts since the last call, for the routes passed to `note`. */
  async read(
    haproxy: Haproxy,
    backends: DesiredState['backends'],
  ): Promise<{ serviceId: ServiceId; taskId: TaskId; count: number }[]> {
    if (this.#routes.size === 0) return [];
    const noted = [...backends].filter(([, { route }]) => this.#routes.has(route));
    this.#routes.clear();
    for (const name of this.#counts.keys()) if (!backends.has(name)) this.#counts.delete(name);
    const failures = [];
    for (const [name, { serviceId }] of noted) {
      const before = this.#counts.get(name);
      const rows = (await haproxy.send([`show stat ${name} 4 -1`])).map((line) => line.split(','));
      const counts = new Map(
        rows.map((row) => [
          row[columns.server] ?? '',
          Number(row[columns.retries]) + Number(row[columns.redispatches]),
        ]),
      );
      this.#counts.set(name, counts);
      for (const [server, total] of counts) {
        const known = before?.get(server) ?? 0;
        // A reload resets the counters.
        const count = total < known ? total : total - known;
        const task = taskOfServer(server);
        if (task && serviceId && count > 0) failures.push({ serviceId, taskId: task.taskId, count });
      }
    }
    return failures;
  }
}

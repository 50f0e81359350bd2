/**
 * Keeps every node's network path to a service's tasks for a while after the service has lost its routes and published
 * ports, or was removed. Requests in flight need that path, and so do gateways that have not applied the change yet.
 */
import { publishedPortsOf, type BalanceItem, type NetworkId, type ServiceId, type TaskId } from '#libs/model';

export const pathsStayMs = { min: 10_000, max: 15 * 60_000 };

type Reached = Pick<BalanceItem['endpoints'][number], 'taskId' | 'networks'>;

export const hasIngressPort = (item: BalanceItem): boolean =>
  publishedPortsOf(item).some(({ PublishMode }) => PublishMode !== 'host');

export class ClosedEntries {
  readonly #open = new Map<ServiceId, BalanceItem>();
  readonly #closed = new Map<ServiceId, { atMs: number; tasks: readonly Reached[] }>();

  /** Call with each change. Returns the networks that every node must keep for the service. */
  follow(id: ServiceId, item: BalanceItem | undefined, isRouted: boolean, nowMs: number): NetworkId[] {
    const last = this.#open.get(id);
    if (item !== undefined && (isRouted || hasIngressPort(item))) this.#open.set(id, item);
    else if (last !== undefined) {
      this.#open.delete(id);
      this.#closed.set(id, { atMs: nowMs, tasks: [...last.endpoints, ...(last.inactive ?? [])] });
    }
    return (this.#closed.get(id)?.tasks ?? []).flatMap(({ networks }) => networks[0]?.networkId ?? []);
  }

  has(id: ServiceId): boolean {
    return this.#closed.has(id);
  }

  /** Forgets and returns the services whose paths can go. */
  takeUnused(nowMs: number, isInUse: (taskId: TaskId) => boolean): ServiceId[] {
    const unused = [...this.#closed].flatMap(([id, { atMs, tasks }]) => {
      const stayMs = pathsStayMs[tasks.some(({ taskId }) => isInUse(taskId)) ? 'max' : 'min'];
      return Math.abs(nowMs - atMs) >= stayMs ? id : [];
    });
    for (const id of unused) this.#closed.delete(id);
    return unused;
  }
}

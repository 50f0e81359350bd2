/** The services that gateways connect to, according to the features' items. See `ItemKind.reaches`. */
import type { ClusterView, ServiceId } from '#libs/model';
import type { ItemKey } from './assignment-items.js';

export class RoutedServices {
  readonly #byItem = new Map<ItemKey, readonly ServiceId[]>();
  /** How many items name each service. */
  readonly #counts = new Map<ServiceId, number>();

  has(id: ServiceId): boolean {
    return this.#counts.has(id);
  }

  /** Records the services that an item names now. Returns those for which `has` changed. */
  set(key: ItemKey, services: readonly ServiceId[]): ServiceId[] {
    const before = this.#byItem.get(key) ?? [];
    if (services.length === 0) this.#byItem.delete(key);
    else this.#byItem.set(key, services);
    const added = services.filter((id) => this.#count(id, 1) === 1);
    return [...added, ...before.filter((id) => this.#count(id, -1) === 0)];
  }

  #count(id: ServiceId, by: 1 | -1): number {
    const count = (this.#counts.get(id) ?? 0) + by;
    if (count === 0) this.#counts.delete(id);
    else this.#counts.set(id, count);
    return count;
  }
}

/** Whether a service, such as Traefik, publishes port 80 or 443. */
export function hasOtherProxy(view: ClusterView): boolean {
  for (const { endpoint } of view.services.all())
    if (endpoint?.ports.some(({ PublishedPort: port }) => port === 80 || port === 443)) return true;
  return false;
}

/**
 * The addresses that this node's containers have or have reserved. Lookups must be fast: every create does one, and
 * there may be thousands of containers.
 */
import type { ContainerId } from '#libs/model';

export class TakenAddresses {
  readonly #of = new Map<ContainerId, readonly string[]>();
  /** The number of containers with each address. After a network change, two containers may briefly share one. */
  readonly #owners = new Map<string, number>();

  has(address: string): boolean {
    return this.#owners.has(address);
  }

  /** Replaces the container's addresses. */
  set(id: ContainerId, addresses: readonly string[]): void {
    this.delete(id);
    if (addresses.length === 0) return;
    this.#of.set(id, addresses);
    for (const address of addresses) this.#owners.set(address, (this.#owners.get(address) ?? 0) + 1);
  }

  /** Adds to the container's addresses. */
  add(id: ContainerId, addresses: readonly string[]): void {
    this.set(id, [...(this.#of.get(id) ?? []), ...addresses]);
  }

  delete(id: ContainerId): void {
    for (const address of this.#of.get(id) ?? []) {
      const left = (this.#owners.get(address) ?? 0) - 1;
      if (left > 0) this.#owners.set(address, left);
      else this.#owners.delete(address);
    }
    this.#of.delete(id);
  }
}

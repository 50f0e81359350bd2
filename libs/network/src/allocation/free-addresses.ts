/**
 * The free addresses of one network during a pass: those that are neither held in the view nor allocated earlier in the
 * pass.
 */
import type { ClusterView, NetworkId } from '#libs/model';
import { formatIpv4, type Prefix } from '../ipv4.js';
import { mayHave, probe, type AddressPool } from './address-plan.js';

const countedAtOnce = 512;

export class FreeAddresses {
  readonly #view: ClusterView;
  readonly #networkId: NetworkId;
  readonly #given = new Set<number>();
  /** The sizes of ranges known to be full, by first address, so that later allocations skip them immediately. */
  readonly #full = new Map<number, number>();

  constructor(view: ClusterView, networkId: NetworkId) {
    this.#view = view;
    this.#networkId = networkId;
  }

  /** Allocates the address that `probe` finds in the range. */
  take(pool: AddressPool, range: Prefix, hash: number): number | undefined {
    if (this.#full.get(range.base) === range.size || range.size <= 2) return undefined;
    const first = range.base + 1 + (hash % (range.size - 2));
    if (this.claim(pool, first)) return first;
    const address = this.#hasRoom(pool, range)
      ? probe(range, hash, (each) => this.claim(pool, each))
      : undefined;
    if (address === undefined) this.#full.set(range.base, range.size);
    return address;
  }

  /** Allocates this address if it is free. */
  claim(pool: AddressPool, address: number): boolean {
    if (!mayHave(pool, address) || this.#given.has(address) || this.#held(address, address) > 0) return false;
    this.#given.add(address);
    return true;
  }

  release(address: number): void {
    this.#given.delete(address);
    this.#full.clear();
  }

  /**
   * Returns true if the stored state has a free address in the range, excluding its first and last. Counts in batches
   * and stops at the first batch with room, so that a large range is rarely counted in full.
   */
  #hasRoom({ reserved }: AddressPool, { base, size }: Prefix): boolean {
    const end = base + size - 2;
    for (let first = base + 1; first <= end; first += countedAtOnce) {
      const last = Math.min(first + countedAtOnce - 1, end);
      const kept = [...reserved].filter((address) => address >= first && address <= last).length;
      if (this.#held(first, last) + kept <= last - first) return true;
    }
    return false;
  }

  #held(first: number, last: number): number {
    return this.#view.addressesHeld(this.#networkId, formatIpv4(first), formatIpv4(last));
  }
}

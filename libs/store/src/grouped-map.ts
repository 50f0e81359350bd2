/**
 * One ordered map per group, for any number of groups. As with `OrderedMap`, copies share everything that is not
 * written. A service's tasks, for example, can be listed without scanning other tasks, and are keyed by their existing
 * id strings, which takes no extra memory.
 */
import { Entries, OrderedMap } from './ordered-map.js';
import type { Owner } from './page.js';

export class GroupedMap<V> {
  readonly #groups: OrderedMap<OrderedMap<V>>;
  readonly #owner: Owner | undefined;

  private constructor(groups: OrderedMap<OrderedMap<V>>, owner?: Owner) {
    this.#groups = groups;
    this.#owner = owner;
  }

  static empty<V>(): GroupedMap<V> {
    return new GroupedMap<V>(OrderedMap.empty());
  }

  static of<V>(groups: ReadonlyMap<string, Entries<V>>): GroupedMap<V> {
    const maps = new Entries<OrderedMap<V>>();
    for (const [group, entries] of groups) maps.add(group, OrderedMap.of(entries));
    return new GroupedMap<V>(OrderedMap.of(maps));
  }

  writableBy(owner: Owner): GroupedMap<V> {
    return this.#owner === owner ? this : new GroupedMap<V>(this.#groups.writableBy(owner), owner);
  }

  set(group: string, key: string, value: V): void {
    this.#writable(group).set(key, value);
  }

  delete(group: string, key: string): void {
    if (this.#groups.get(group) === undefined) return;
    const members = this.#writable(group);
    members.delete(key);
    if (members.size === 0) this.#groups.delete(group);
  }

  /** Returns the groups that are not empty. */
  groups(): Iterable<string> {
    return this.#groups.keys();
  }

  /** In ascending order of key. */
  of(group: string): V[] {
    return this.#groups.get(group)?.toArray() ?? [];
  }

  /** The values whose keys are `first`, `last` or between them, in ascending order of key. */
  between(group: string, first: string, last: string): V[] {
    return this.#groups.get(group)?.between(first, last) ?? [];
  }

  countBetween(group: string, first: string, last: string): number {
    return this.#groups.get(group)?.countBetween(first, last) ?? 0;
  }

  #writable(group: string): OrderedMap<V> {
    if (this.#owner === undefined) throw new Error('internal error: cannot write to a read-only map');
    const members = this.#groups.get(group);
    const writable = (members ?? OrderedMap.empty<V>()).writableBy(this.#owner);
    if (writable !== members) this.#groups.set(group, writable);
    return writable;
  }
}

/**
 * Arranges the cluster's nodes in a ring, ordered by node index. Each node gets its nearest neighbours as peers, even
 * if it has no traffic with them. In a cluster of up to 33 nodes, every node therefore knows every other, and `enxame
 * check` can test every path.
 */
import type { NodeId } from '#libs/model';

const reachDefault = 16;

type Pair = (one: NodeId, other: NodeId) => void;

export class Neighbours {
  readonly #reach: number;
  readonly #ring: { id: NodeId; index: number }[] = [];
  readonly #indexes = new Map<NodeId, number>();

  /** `reach` is the number of neighbours on each side. */
  constructor(reach = reachDefault) {
    this.#reach = reach;
  }

  all(): Iterable<NodeId> {
    return this.#indexes.keys();
  }

  areNear(one: NodeId, other: NodeId): boolean {
    const [first, second] = [this.#placeOf(one), this.#placeOf(other)];
    if (first === undefined || second === undefined) return false;
    const apart = Math.abs(first - second);
    return Math.min(apart, this.#ring.length - apart) <= this.#reach;
  }

  /** Neighbours of a node, without the node itself. */
  of(id: NodeId): NodeId[] {
    const place = this.#placeOf(id);
    return place === undefined ? [] : this.#around(place, this.#reach).filter((other) => other !== id);
  }

  /** Calls `changed` for every pair of nodes that may have become neighbours, or stopped being neighbours. */
  add(id: NodeId, index: number, changed: Pair): void {
    if (this.#indexes.has(id)) return;
    this.#indexes.set(id, index);
    this.#ring.splice(this.#firstFrom(index), 0, { id, index });
    this.#tellAround(this.#placeOf(id) ?? 0, changed);
  }

  remove(id: NodeId, changed: Pair): void {
    const place = this.#placeOf(id);
    if (place === undefined) return;
    this.#tellAround(place, changed);
    this.#ring.splice(place, 1);
    this.#indexes.delete(id);
  }

  /** Adding or removing a node changes the distance of all pairs around it by one. */
  #tellAround(place: number, changed: Pair): void {
    const near = this.#around(place, this.#reach + 1);
    const own = this.#ring[place]?.id as NodeId;
    for (const other of near) if (other !== own) changed(own, other);
    for (let before = 1; before <= this.#reach; before++) {
      const one = this.#at(place - before);
      const other = this.#at(place - before + this.#reach + 1);
      if (one !== other) changed(one, other);
    }
  }

  #around(place: number, distance: number): NodeId[] {
    if (this.#ring.length <= 2 * distance + 1) return this.#ring.map(({ id }) => id);
    return Array.from({ length: 2 * distance + 1 }, (_, step) => this.#at(place - distance + step));
  }

  #at(place: number): NodeId {
    const { length } = this.#ring;
    return this.#ring[((place % length) + length) % length]?.id as NodeId;
  }

  #placeOf(id: NodeId): number | undefined {
    const index = this.#indexes.get(id);
    return index === undefined ? undefined : this.#firstFrom(index);
  }

  /** Returns the position of the first node with this index or a higher one. */
  #firstFrom(index: number): number {
    let [from, to] = [0, this.#ring.length];
    while (from < to) {
      const middle = (from + to) >>> 1;
      if ((this.#ring[middle]?.index ?? 0) < index) from = middle + 1;
      else to = middle;
    }
    return from;
  }
}

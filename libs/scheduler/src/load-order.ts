/**
 * Nodes by how full they are, kept in order while that changes: a tournament tree, in which each place above two others has the
 * emptier of their nodes. A change plays the matches above one node again.
 */
import { fullness } from './fullness.js';
import type { NodeLoad } from './node-load.js';

/** Stands for the fullness of a node that is out of the tournament. */
const out = Number.MAX_VALUE;

export class LoadOrder {
  readonly #loads: readonly NodeLoad[];
  readonly #numbers: ReadonlyMap<NodeLoad, number>;
  /** By the node's number: its fullness when its matches were played. */
  readonly #totals: Float64Array;
  /** Numbers of nodes. The final is at 1, the matches below `n` at `2n` and `2n + 1`; the second half has the nodes themselves. */
  readonly #winners: Int32Array;
  readonly #stale = new Set<NodeLoad>();

  /** Of equally full nodes, the earlier one in `loads` goes first. */
  constructor(loads: readonly NodeLoad[]) {
    this.#loads = loads;
    this.#numbers = new Map(loads.map((load, number) => [load, number]));
    this.#totals = Float64Array.from(loads, fullness);
    this.#winners = new Int32Array(2 * loads.length);
    for (const number of loads.keys()) this.#winners[loads.length + number] = number;
    for (let match = loads.length - 1; match > 0; match--) this.#play(match);
  }

  get size(): number {
    return this.#loads.length;
  }

  /** Call when a node's fullness may have changed. */
  changed(load: NodeLoad): void {
    this.#stale.add(load);
  }

  /** The emptiest first. One walk at a time. */
  *ascending(): Generator<NodeLoad, void> {
    for (const load of this.#stale) {
      const number = this.#numbers.get(load);
      if (number !== undefined) this.#set(number, fullness(load));
    }
    this.#stale.clear();
    for (let left = this.size; left > 0; left--) {
      const number = this.#winners[1]!;
      const load = this.#loads[number]!;
      this.#set(number, out);
      this.#stale.add(load);
      yield load;
    }
  }

  #set(number: number, total: number): void {
    if (this.#totals[number] === total) return;
    this.#totals[number] = total;
    for (let match = (this.size + number) >>> 1; match > 0; match >>>= 1) this.#play(match);
  }

  #play(match: number): void {
    const one = this.#winners[2 * match]!;
    const other = this.#winners[2 * match + 1]!;
    this.#winners[match] = (this.#totals[one]! - this.#totals[other]! || one - other) < 0 ? one : other;
  }
}

/**
 * Keeps nodes ordered by fullness as it changes, using a tournament tree: each inner position holds the emptier of its
 * two children. A change replays only the matches above one node.
 */
import { fullness } from './fullness.js';
import type { NodeLoad } from './node-load.js';

/** The fullness given to a node to take it out of the tournament. */
const out = Number.MAX_VALUE;

export class LoadOrder {
  readonly #loads: readonly NodeLoad[];
  readonly #numbers: ReadonlyMap<NodeLoad, number>;
  /** Each node's fullness when its matches were last played, by node number. */
  readonly #totals: Float64Array;
  /**
   * The tree of node numbers. The root is at 1, and the children of `n` are at `2n` and `2n + 1`. The second half holds
   * the leaves.
   */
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

  /** Yields the nodes, emptiest first. Only one iteration may be active at a time. */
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

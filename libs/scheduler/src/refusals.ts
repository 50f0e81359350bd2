/**
 * Caches why no node accepts a demand, from one run to the next. For a task that waits for days, only the nodes that
 * have changed are checked again, instead of all nodes after every change in the cluster.
 */
import type { Demand } from './demand.js';
import { explainCounts, filtersFor, refusingFilter, type Filter } from './filters.js';
import { add, type NodeLoad } from './node-load.js';

export class Refusals {
  readonly #demand: Demand;
  readonly #filters: readonly Filter[];
  /** The filter that refuses each node. Here and in `#counts`, undefined stands for a node that accepts. */
  readonly #byNode = new Map<NodeLoad, Filter | undefined>();
  readonly #counts = new Map<Filter | undefined, number>();
  readonly #stale: Set<NodeLoad>;

  constructor(demand: Demand, loads: Iterable<NodeLoad>) {
    this.#demand = demand;
    this.#filters = filtersFor(demand);
    this.#stale = new Set(loads);
  }

  /** Whether the cache is valid for this demand. The rest of a demand is derived from the fields compared here. */
  isOf(demand: Demand): boolean {
    const own = this.#demand;
    const neighbours = ({ near, apart }: Demand): string =>
      [...near, ...apart].map(({ service }) => service?.id).join();
    return (
      own.service.spec === demand.service.spec &&
      own.revision === demand.revision &&
      own.isEncrypted === demand.isEncrypted &&
      own.isSoleWriter === demand.isSoleWriter &&
      neighbours(own) === neighbours(demand)
    );
  }

  /** Marks a node to be checked again. Must also be called for a new node. */
  changed(load: NodeLoad): void {
    this.#stale.add(load);
  }

  removed(load: NodeLoad): void {
    this.#stale.delete(load);
    if (this.#byNode.has(load)) add(this.#counts, this.#byNode.get(load), -1);
    this.#byNode.delete(load);
  }

  /** Undefined when a node would take a task now. */
  explanation(): string | undefined {
    for (const load of this.#stale) {
      this.removed(load);
      const filter = refusingFilter(this.#demand, load, this.#filters);
      this.#byNode.set(load, filter);
      add(this.#counts, filter, 1);
    }
    return this.#counts.has(undefined) ? undefined : explainCounts(this.#counts as Map<Filter, number>);
  }
}

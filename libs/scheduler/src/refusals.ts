/**
 * Why no node takes a demand, kept from one run to the next: a task that waits for days asks the nodes that have changed since, and not all
 * of them at every change in the cluster.
 */
import type { Demand } from './demand.js';
import { explainCounts, filtersFor, refusingFilter, type Filter } from './filters.js';
import { add, type NodeLoad } from './node-load.js';

export class Refusals {
  readonly #demand: Demand;
  readonly #filters: readonly Filter[];
  /** Undefined, here and in the counts, for nodes that accept. */
  readonly #byNode = new Map<NodeLoad, Filter | undefined>();
  readonly #counts = new Map<Filter | undefined, number>();
  readonly #stale: Set<NodeLoad>;

  constructor(demand: Demand, loads: Iterable<NodeLoad>) {
    this.#demand = demand;
    this.#filters = filtersFor(demand);
    this.#stale = new Set(loads);
  }

  /** All else of a demand follows from these. */
  isOf(demand: Demand): boolean {
    const own = this.#demand;
    const neighbours = ({ near, apart }: Demand): string =>
      [...near, ...apart].map(({ service }) => service?.id).join();
    return (
      own.service.spec === demand.service.spec &&
      own.revision === demand.revision &&
      own.isEncrypted === demand.isEncrypted &&
      neighbours(own) === neighbours(demand)
    );
  }

  /** Call for a new node, too. */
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

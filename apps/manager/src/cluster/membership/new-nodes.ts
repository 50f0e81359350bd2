/** Adds new nodes to the store. Nodes that arrive during a write are batched into one log entry. */
import { EnxameError, isEnxameError, type ClusterStore, type ClusterView, type Node } from '#libs/model';
import type { Log } from '#libs/log';
import { freeNodeIndexes, newNode, nodesMax, type NewNodeFacts } from './bootstrap.js';

type Facts = Omit<NewNodeFacts, 'index'>;

interface Arrival {
  facts: Facts;
  attempts: number;
  resolve(): void;
  reject(error: unknown): void;
}

const attemptsMax = 8;

export class NewNodes {
  readonly #store: ClusterStore;
  readonly #log: Log;
  #waiting: Arrival[] = [];
  #isWriting = false;
  /** A cached iterator of free indexes. It is valid only while the store has exactly `nodeCount` nodes. */
  #free: { indexes: Iterator<Node['index'], void>; nodeCount: number } | undefined;

  constructor(options: { store: ClusterStore; log: Log }) {
    this.#store = options.store;
    this.#log = options.log;
  }

  /** Resolves once the node is in the store, including if it already was. */
  add(facts: Facts): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ facts, attempts: 0, resolve, reject });
      if (!this.#isWriting) void this.#write();
    });
  }

  async #write(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.length > 0) {
      const arrivals = this.#waiting;
      this.#waiting = [];
      const view = this.#store.view();
      const indexes = this.#free?.nodeCount === view.nodes.size ? this.#free.indexes : freeNodeIndexes(view);
      this.#free = { indexes, nodeCount: view.nodes.size + arrivals.length };
      await Promise.all(arrivals.map((arrival) => this.#place(view, arrival, indexes)));
    }
    this.#isWriting = false;
  }

  /** Never rejects. Errors go to `arrival.reject`. */
  async #place(view: ClusterView, arrival: Arrival, indexes: Iterator<Node['index'], void>): Promise<void> {
    const { facts, resolve, reject } = arrival;
    if (view.nodes.get(facts.id)) return resolve();
    const { value: index } = indexes.next();
    if (index === undefined) {
      const words = `the cluster has reached its limit of ${nodesMax} nodes`;
      return reject(new EnxameError('resource-exhausted', words));
    }
    try {
      await this.#store.propose([{ op: 'put', table: 'nodes', object: newNode({ ...facts, index }) }]);
      this.#log('info', 'node joined', { node: facts.id, hostname: facts.hostname, role: facts.role });
      resolve();
    } catch (error) {
      this.#free = undefined;
      // Two managers may admit nodes at the same moment: the loser takes the next free index.
      const isTaken = isEnxameError(error) && error.code === 'conflict';
      if (isTaken && ++arrival.attempts < attemptsMax) this.#waiting.push(arrival);
      else reject(error);
    }
  }
}

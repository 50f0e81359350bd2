/**
 * The store for writes that only the leader may make. A proposal can be forwarded to a later leader and enter the log
 * long after it was made. This store ties each proposal to its term, so that a decision based on stale state is
 * rejected.
 */
import { EnxameError, type Change, type ClusterStore, type ClusterView, type StoreEvent } from '#libs/model';

export class LeaderStore implements ClusterStore {
  readonly #store: ClusterStore;
  #term: number | undefined;

  constructor(store: ClusterStore) {
    this.#store = store;
  }

  /** Sets the term in which this manager is the leader, or undefined if it is not the leader. */
  leadIn(term: number | undefined): void {
    this.#term = term;
  }

  view(): ClusterView {
    return this.#store.view();
  }

  propose(changes: Change[]): Promise<{ index: number }> {
    if (this.#term === undefined) {
      return Promise.reject(new EnxameError('not-manager', 'this manager is not the leader'));
    }
    return this.#store.propose(changes, { ifTerm: this.#term });
  }

  watch(listener: (event: StoreEvent) => void): () => void {
    return this.#store.watch(listener);
  }
}

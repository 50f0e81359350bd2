/** The tables as a Raft state machine: committed entries in, outcomes and events out. */
import type { AppliedChange, StoreEvent } from '#libs/model';
import { applyTransaction, type Outcome } from './apply.js';
import { decodeEntry } from './entry.js';
import { decodeInSteps, encodeSnapshot } from './snapshot.js';
import { StoreState } from './state.js';

export class StoreMachine {
  #state = StoreState.empty();
  readonly #listeners = new Set<(event: StoreEvent) => void>();

  /** Returns an outcome for each transaction of the entry. */
  apply(entry: { index: number; term: number; data: Uint8Array }): Outcome[] {
    const outcomes: Outcome[] = [];
    const changes: AppliedChange[] = [];
    let atMs = 0;
    for (const transaction of decodeEntry(entry.data)) {
      const { ifTerm, author } = transaction;
      if (ifTerm !== undefined && ifTerm !== entry.term) {
        const message = `the change was rejected because it came from a manager that is no longer the leader (it led in Raft term ${ifTerm})`;
        outcomes.push({ ok: false, code: 'not-manager', message });
        continue;
      }
      const result = applyTransaction(this.#state, transaction, entry.index);
      this.#state = result.state;
      outcomes.push(result.outcome);
      for (const change of result.applied) changes.push(author ? { ...change, author } : change);
      atMs = transaction.atMs;
    }
    this.#emit({ index: entry.index, atMs, changes });
    return outcomes;
  }

  advance(index: number): void {
    this.#state = this.#state.at(index);
  }

  snapshot(): Iterable<Uint8Array> {
    return encodeSnapshot(this.#state);
  }

  /**
   * Replaces the state. Called at startup, and when this member has fallen behind and receives the leader's snapshot.
   */
  *restore(chunks: Iterable<Uint8Array>): Generator<void, void> {
    this.#state = yield* decodeInSteps(chunks);
    this.#emit({ index: this.#state.index, atMs: 0, changes: [], isSnapshot: true });
  }

  view(): StoreState {
    return this.#state;
  }

  watch(listener: (event: StoreEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #emit(event: StoreEvent): void {
    for (const listener of this.#listeners) {
      try {
        listener(event);
      } catch (error) {
        // Rethrow asynchronously, so that a listener's bug is not mistaken for an entry that cannot be applied.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}

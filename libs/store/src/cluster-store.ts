/**
 * The replicated store. Transactions that are proposed while others are being committed are batched into one log entry,
 * but each has its own outcome.
 */
import {
  type Change,
  type ClusterStore,
  EnxameError,
  type ProposeOptions,
  type StoreEvent,
} from '#libs/model';
import { type Outcome, outcomeError } from './apply.js';
import { encodeChanges, encodeEntry } from './entry.js';
import type { StoreMachine } from './machine.js';
import type { StoreState } from './state.js';

/** The part of a Raft node that the store uses. */
export interface ReplicatedLog {
  propose(data: Uint8Array): Promise<{ index: number; result: unknown }>;
  readIndex(): Promise<number>;
}

interface ClusterStoreOptions {
  raft: ReplicatedLog;
  /** The state machine that `raft` feeds. */
  machine: StoreMachine;
  clock: { nowMs(): number };
}

const transactionBytesMax = 24 * 1024 * 1024;
/** No further transaction is added to an entry once it exceeds this size. */
const entryBytesMax = 1024 * 1024;
/** While this many entries are in flight, new transactions wait and are batched. */
const entriesInFlightMax = 2;
const waitingMax = 8192;

export interface ReplicatedStore extends ClusterStore {
  view(): StoreState;
  /** Returns a view that reflects every write that any manager acknowledged before the call. */
  currentView(): Promise<StoreState>;
}

interface Waiting {
  encoded: string;
  options: ProposeOptions;
  resolve: (value: { index: number }) => void;
  reject: (error: unknown) => void;
}

export function createClusterStore(options: ClusterStoreOptions): ReplicatedStore {
  return new LogBackedStore(options);
}

class LogBackedStore implements ReplicatedStore {
  #waiting: Waiting[] = [];
  #inFlight = 0;
  #isFlushScheduled = false;
  readonly #options: ClusterStoreOptions;

  constructor(options: ClusterStoreOptions) {
    this.#options = options;
  }

  view(): StoreState {
    return this.#options.machine.view();
  }

  async currentView(): Promise<StoreState> {
    await this.#options.raft.readIndex();
    return this.view();
  }

  watch(listener: (event: StoreEvent) => void): () => void {
    return this.#options.machine.watch(listener);
  }

  propose(changes: Change[], options: ProposeOptions = {}): Promise<{ index: number }> {
    const encoded = encodeChanges(changes);
    const bytes = Buffer.byteLength(encoded, 'utf8');
    if (bytes > transactionBytesMax) {
      return Promise.reject(
        new EnxameError(
          'invalid-argument',
          `the change to the cluster is too large: ${bytes} bytes (the limit is ${transactionBytesMax})`,
        ),
      );
    }
    if (this.#waiting.length >= waitingMax) {
      return Promise.reject(
        new EnxameError(
          'resource-exhausted',
          `too many changes to the cluster are waiting to be saved (${this.#waiting.length}), try again`,
        ),
      );
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ encoded, options, resolve, reject });
      this.#scheduleFlush();
    });
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    queueMicrotask(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    while (this.#waiting.length > 0 && this.#inFlight < entriesInFlightMax) {
      const batch = this.#takeBatch();
      this.#inFlight++;
      void this.#commit(batch).finally(() => {
        this.#inFlight--;
        this.#flush();
      });
    }
  }

  #takeBatch(): Waiting[] {
    let bytes = 0;
    let count = 0;
    while (count < this.#waiting.length && (count === 0 || bytes < entryBytesMax)) {
      bytes += this.#waiting[count]?.encoded.length ?? 0;
      count++;
    }
    return this.#waiting.splice(0, count);
  }

  /** Settles every transaction of the batch; never rejects itself. */
  async #commit(batch: Waiting[]): Promise<void> {
    try {
      const { raft, clock } = this.#options;
      const entry = encodeEntry(
        batch.map((waiting) => waiting.encoded),
        clock.nowMs(),
        batch.map(({ options }) => options.ifTerm),
        batch.map(({ options }) => options.author),
      );
      const { index, result } = await raft.propose(entry);
      const outcomes = result as Outcome[];
      for (const [position, waiting] of batch.entries()) {
        const outcome = outcomes[position];
        if (outcome === undefined)
          waiting.reject(
            new EnxameError(
              'internal',
              'internal error: Raft returned no result for a change to the cluster',
            ),
          );
        else if (outcome.ok) waiting.resolve({ index });
        else waiting.reject(outcomeError(outcome));
      }
    } catch (error) {
      for (const waiting of batch) waiting.reject(error);
    }
  }
}

/** The manager's latency histograms, under Swarm's metric names. */
import { emptyHistogram, observe, type HistogramState, type StoreEvent } from '#libs/model';
import type { StateMachine } from '#libs/raft';
import type { ReplicatedLog, ReplicatedStore } from '#libs/store';

export const latencyNames = [
  'swarm_raft_transaction_latency_seconds',
  'swarm_raft_snapshot_latency_seconds',
  'swarm_store_write_tx_latency_seconds',
  'swarm_store_read_tx_latency_seconds',
  'swarm_dispatcher_scheduling_delay_seconds',
] as const;
type LatencyName = (typeof latencyNames)[number];

export class Latencies {
  readonly #clock: { nowMs(): number };
  readonly #histograms = Object.fromEntries(latencyNames.map((name) => [name, emptyHistogram()])) as Record<
    LatencyName,
    HistogramState
  >;

  /** `clock` must be monotonic. */
  constructor(clock: { nowMs(): number }) {
    this.#clock = clock;
  }

  get all(): Readonly<Record<string, HistogramState>> {
    return this.#histograms;
  }

  /**
   * Wraps the log to time each entry from its proposal until it is applied here, and each reader's wait for the latest
   * state.
   */
  ofLog(log: ReplicatedLog): ReplicatedLog {
    return {
      propose: (data) => this.#time('swarm_raft_transaction_latency_seconds', () => log.propose(data)),
      readIndex: () => this.#time('swarm_store_read_tx_latency_seconds', () => log.readIndex()),
    };
  }

  /** Wraps the store to time each transaction, including its wait for other transactions. */
  ofStore(store: ReplicatedStore): ReplicatedStore {
    return {
      view: () => store.view(),
      currentView: () => store.currentView(),
      watch: (listener) => store.watch(listener),
      propose: (changes, options) =>
        this.#time('swarm_store_write_tx_latency_seconds', () => store.propose(changes, options)),
    };
  }

  /** Wraps the state machine to time each snapshot until its last chunk is consumed. */
  ofMachine(machine: StateMachine): StateMachine {
    return {
      apply: (entry) => machine.apply(entry),
      advance: (index) => machine.advance(index),
      restore: (chunks, index) => machine.restore(chunks, index),
      snapshot: () => this.#timedChunks(machine.snapshot(), this.#clock.nowMs()),
    };
  }

  /**
   * Times tasks from their creation until they run. `nowMs` must come from the clock that stamps the store's objects.
   */
  scheduled({ changes }: StoreEvent, nowMs: number): void {
    for (const { table, before, after } of changes) {
      if (table !== 'tasks' || after?.status.state !== 'running' || before?.status.state === 'running')
        continue;
      this.#observe('swarm_dispatcher_scheduling_delay_seconds', nowMs - after.createdAtMs);
    }
  }

  *#timedChunks(chunks: Iterable<Uint8Array>, beganAtMs: number): Generator<Uint8Array> {
    yield* chunks;
    this.#observe('swarm_raft_snapshot_latency_seconds', this.#clock.nowMs() - beganAtMs);
  }

  async #time<T>(name: LatencyName, work: () => Promise<T>): Promise<T> {
    const beganAtMs = this.#clock.nowMs();
    try {
      return await work();
    } finally {
      this.#observe(name, this.#clock.nowMs() - beganAtMs);
    }
  }

  #observe(name: LatencyName, ms: number): void {
    observe(this.#histograms[name], Math.max(0, ms) / 1000);
  }
}

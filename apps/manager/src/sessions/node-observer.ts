/** Writes what the leader's sessions show of the nodes (states, addresses, descriptions) to the store. */
import type { Log } from '#libs/log';
import type { ClusterStore, NodeId } from '#libs/model';
import type { Clock } from '../clock.js';
import {
  nextLinkKeyChange,
  planNodeStates,
  type NodeObservation,
  type NodeRegistration,
} from './node-states.js';

export interface NodeObserverOptions {
  store: ClusterStore;
  clock: Clock;
  heartbeatPeriodMs(): number;
  log: Log;
}

export class NodeObserver {
  readonly #options: NodeObserverOptions;
  readonly #observations = new Map<NodeId, NodeObservation>();
  /** Nodes whose observation changed since the store heard of it. */
  readonly #changed = new Set<NodeId>();
  /** Set when all nodes are to be looked at: this manager begins to lead, a link key has its turn, or a write has failed. */
  #isLookDue = false;
  #leading = false;
  #startedAtMs = 0;
  #writing = false;
  /** Or when this manager began to lead. */
  #linkKeyChangedAtMs = 0;

  constructor(options: NodeObserverOptions) {
    this.#options = options;
  }

  start(): void {
    this.#startedAtMs = this.#options.clock.nowMs();
    this.#linkKeyChangedAtMs = this.#startedAtMs;
    this.#leading = true;
    this.#isLookDue = true;
  }

  stop(): void {
    this.#leading = false;
    this.#observations.clear();
    this.#changed.clear();
  }

  registered(nodeId: NodeId, registration: NodeRegistration): void {
    const lastHeardMs = this.#options.clock.nowMs();
    this.#observations.set(nodeId, { connected: true, hungUp: false, lastHeardMs, registration });
  }

  /** To be changed in place; call `reconcile` when the store is to hear of it. */
  of(nodeId: NodeId): NodeObservation | undefined {
    return this.#observations.get(nodeId);
  }

  forget(nodeId: NodeId): void {
    this.#observations.delete(nodeId);
  }

  /** The longer a node is silent, the worse it looks. Time alone changes nothing for one with a session, unless its new link key waits. */
  async timePassed(): Promise<void> {
    const view = this.#options.store.view();
    let isKeyWaiting = false;
    for (const { id, status } of view.nodes.all()) {
      const observation = this.#observations.get(id);
      if (observation?.connected === true)
        isKeyWaiting ||= observation.registration.linkKey !== status.linkKey;
      else if (status.state !== 'down' || status.stopping !== undefined) this.#changed.add(id);
    }
    const times = { nowMs: this.#options.clock.nowMs(), changedAtMs: this.#linkKeyChangedAtMs };
    this.#isLookDue ||= isKeyWaiting && nextLinkKeyChange(view, this.#observations, times) !== undefined;
    await this.#write();
  }

  /** Writes what is known of a node. One write at a time; a failed one is tried again with the next. */
  async reconcile(nodeId: NodeId): Promise<void> {
    this.#changed.add(nodeId);
    await this.#write();
  }

  async #write(): Promise<void> {
    if (this.#writing || !this.#leading) return;
    const { store, clock, log, heartbeatPeriodMs } = this.#options;
    this.#writing = true;
    try {
      while ((this.#isLookDue || this.#changed.size > 0) && this.#leading) {
        const only = this.#isLookDue ? undefined : [...this.#changed];
        this.#isLookDue = false;
        this.#changed.clear();
        const view = store.view();
        const nowMs = clock.nowMs();
        const changedAtMs = this.#linkKeyChangedAtMs;
        const linkKeyTurn =
          only === undefined
            ? nextLinkKeyChange(view, this.#observations, { nowMs, changedAtMs })
            : undefined;
        if (linkKeyTurn !== undefined) this.#linkKeyChangedAtMs = nowMs;
        const times = {
          nowMs,
          startedAtMs: this.#startedAtMs,
          heartbeatPeriodMs: heartbeatPeriodMs(),
          linkKeyTurn,
        };
        const changes = planNodeStates(view, this.#observations, times, only);
        if (changes.length > 0) await store.propose(changes);
      }
    } catch (error) {
      this.#isLookDue = true;
      log('warn', 'cannot store node states; retrying', { error });
    } finally {
      this.#writing = false;
    }
  }
}

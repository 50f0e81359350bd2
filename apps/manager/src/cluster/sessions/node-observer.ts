/** Writes the nodes' states, addresses and descriptions to the store, as observed in the leader's sessions. */
import type { Log } from '#libs/log';
import type { ClusterStore, NodeId } from '#libs/model';
import type { Clock } from '../../timing/clock.js';
import {
  announcedRestartGraceMs,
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
  /** Nodes whose observation has changed since it was last stored. */
  readonly #changed = new Set<NodeId>();
  /**
   * Set when all nodes must be checked: at the start of a term, when a link key may change, or after a failed write.
   */
  #isLookDue = false;
  /** The nodes that were up when this manager became the leader, and have not connected to it since. */
  readonly #unheard = new Set<NodeId>();
  #leading = false;
  #startedAtMs = 0;
  #writing = false;
  /** When a link key last changed, or else when this manager became the leader. */
  #linkKeyChangedAtMs = 0;

  constructor(options: NodeObserverOptions) {
    this.#options = options;
  }

  start(): void {
    this.#startedAtMs = this.#options.clock.nowMs();
    this.#linkKeyChangedAtMs = this.#startedAtMs;
    for (const { id, status } of this.#options.store.view().nodes.all())
      if (status.state !== 'down' && status.stopping === undefined) this.#unheard.add(id);
    this.#leading = true;
    this.#isLookDue = true;
  }

  stop(): void {
    this.#leading = false;
    this.#observations.clear();
    this.#unheard.clear();
    this.#changed.clear();
  }

  registered(nodeId: NodeId, registration: NodeRegistration): void {
    const lastHeardMs = this.#options.clock.nowMs();
    this.#unheard.delete(nodeId);
    this.#observations.set(nodeId, { connected: true, hungUp: false, lastHeardMs, registration });
  }

  /** Returns the observation, which the caller may modify. Call `reconcile` afterwards to store it. */
  of(nodeId: NodeId): NodeObservation | undefined {
    return this.#observations.get(nodeId);
  }

  /**
   * True in this leader's first minute for a node that has not connected to it. Only the previous leader could have
   * seen the node's agent end, so the machine may be up and forwarding connections, even once it counts as down.
   */
  isUnheard(nodeId: NodeId): boolean {
    const ledMs = this.#options.clock.nowMs() - this.#startedAtMs;
    return ledMs < announcedRestartGraceMs && this.#unheard.has(nodeId);
  }

  forget(nodeId: NodeId): void {
    this.#unheard.delete(nodeId);
    this.#observations.delete(nodeId);
  }

  /**
   * Re-evaluates disconnected nodes, whose state worsens the longer they are silent. For a connected node, time matters
   * only if its new link key is pending.
   */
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

  /** Stores a node's observed state. Writes run one at a time, and a failed write is retried with the next one. */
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

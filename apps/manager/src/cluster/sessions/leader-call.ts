/**
 * A new leader calls the nodes that have not connected to it. They may still be connected to a leader that hangs or is
 * partitioned. They cannot distinguish that from a busy leader, so on their own they would wait for several heartbeats.
 * Nodes that are down are called periodically throughout the term, because a node that was off while its managers moved
 * knows none of their addresses.
 */
import { forEachLimited } from '#libs/concurrency';
import type { Log } from '#libs/log';
import type { ClusterStore, Node, NodeId } from '#libs/model';

export interface LeaderCallOptions {
  store: Pick<ClusterStore, 'view'>;
  /** Returns the nodes that have a session with this leader. */
  connected(): readonly NodeId[];
  /** Tells one node where its leader is. */
  call(nodeId: NodeId, signal: AbortSignal): Promise<unknown>;
  log: Log;
  /** How often nodes that are down are called. */
  searchIntervalMs?: number;
}

/** Most nodes connect on their own within this time. */
const firstWaitMs = 400;
const againMs = 1_500;
const roundsMax = 10;
const callsAtOnce = 16;
const callWaitMs = 3_000;
const searchIntervalMsDefault = 30_000;

export class LeaderCall {
  readonly #options: LeaderCallOptions;
  #timer: NodeJS.Timeout | undefined;
  #search: NodeJS.Timeout | undefined;
  #searching = false;
  #ending = new AbortController();

  constructor(options: LeaderCallOptions) {
    this.#options = options;
  }

  start(): void {
    this.#ending = new AbortController();
    this.#wait(firstWaitMs, roundsMax);
    const { searchIntervalMs = searchIntervalMsDefault } = this.#options;
    this.#search = setInterval(() => void this.#searchLost(), searchIntervalMs);
  }

  stop(): void {
    clearTimeout(this.#timer);
    clearInterval(this.#search);
    this.#ending.abort();
  }

  #wait(delayMs: number, rounds: number): void {
    const { signal } = this.#ending;
    this.#timer = setTimeout(() => {
      void this.#round(signal).then((missing) => {
        if (missing && rounds > 1 && !signal.aborted) this.#wait(againMs, rounds - 1);
      });
    }, delayMs);
  }

  /** Returns false once every node that is not down has connected. */
  async #round(ending: AbortSignal): Promise<boolean> {
    const missing = this.#missing(({ status }) => status.state !== 'down');
    await this.#callAll(missing, ending);
    return missing.length > 0;
  }

  async #searchLost(): Promise<void> {
    if (this.#searching) return;
    this.#searching = true;
    await this.#callAll(
      this.#missing(({ status }) => status.state === 'down'),
      this.#ending.signal,
    );
    this.#searching = false;
  }

  #missing(isMeant: (node: Readonly<Node>) => boolean): Readonly<Node>[] {
    const { store, connected } = this.#options;
    const come = new Set(connected());
    return [...store.view().nodes.all()].filter(
      (node) => !come.has(node.id) && node.status.enginePort !== undefined && isMeant(node),
    );
  }

  async #callAll(nodes: readonly Readonly<Node>[], ending: AbortSignal): Promise<void> {
    const { call, log } = this.#options;
    await forEachLimited(nodes, callsAtOnce, async ({ id }) => {
      try {
        await call(id, AbortSignal.any([ending, AbortSignal.timeout(callWaitMs)]));
      } catch (error) {
        // An unreachable node connects on its own when it is back.
        log('debug', 'cannot tell a node which manager is the leader', { node: id, error });
      }
    });
  }
}

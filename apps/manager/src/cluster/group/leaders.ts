/** This manager's knowledge of the current leader, with time-limited waits for one. */
import { EnxameError, type ClusterStore, type Node } from '#libs/model';
import type { Leadership } from '#libs/raft';
import { nextCall } from '../../timing/next-call.js';

export interface LeadersOptions {
  raft: {
    status(): { id: string; leader?: string };
    readIndex(): Promise<unknown>;
    watchLeadership(listener: (leadership: Leadership) => void): () => void;
  };
  store: Pick<ClusterStore, 'view'>;
}

/** Swarm's exact message, which operators search for. */
export const noLeader =
  "rpc error: code = Unknown desc = The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.";

/** An election usually takes less than two seconds. Waiting this long hides it from callers. */
const waitMsMax = 4_000;
const retryMs = 50;

export class Leaders {
  readonly #options: LeadersOptions;
  readonly #listeners = new Set<() => void>();
  /** True once this manager leads and its loops run. */
  #leading = false;

  constructor(options: LeadersOptions) {
    this.#options = options;
    options.raft.watchLeadership(() => this.#changed());
  }

  get leading(): boolean {
    return this.#leading;
  }

  set leading(value: boolean) {
    this.#leading = value;
    this.#changed();
  }

  /** Returns the leader's Raft ID. */
  leaderId(): string | undefined {
    return this.#options.raft.status().leader;
  }

  leaderNode(): Readonly<Node> | undefined {
    const id = this.leaderId();
    if (id === undefined) return undefined;
    return this.#options.store
      .view()
      .managers()
      .find(({ manager }) => manager?.raftId === id);
  }

  /** Returns the host:port of an active leader, or undefined if there is none within `waitMs`. */
  async whenKnown(options: { waitMs: number; signal: AbortSignal }): Promise<string | undefined> {
    const giveUpAt = performance.now() + options.waitMs;
    for (;;) {
      const node = this.leaderNode();
      const isSelf = node?.manager?.raftId === this.#options.raft.status().id;
      if (node?.manager && (!isSelf || this.#leading)) return node.manager.address;
      const leftMs = giveUpAt - performance.now();
      if (leftMs <= 0 || options.signal.aborted) return undefined;
      // Also poll: the leader may be known before the store has its node, and no listener is called when the node
      // appears.
      await nextCall(this.#listeners, Math.min(leftMs, 4 * retryMs), options.signal);
    }
  }

  /**
   * Resolves once the store contains every write acknowledged before the call. Rejects with `not-manager` if no leader
   * confirms that in time.
   */
  async current(waitMs = waitMsMax): Promise<void> {
    const giveUpAt = performance.now() + waitMs;
    for (;;) {
      const confirmed = await withinMs(this.#options.raft.readIndex(), giveUpAt - performance.now());
      if (confirmed === true) return;
      if (performance.now() + retryMs >= giveUpAt) {
        throw new EnxameError('not-manager', noLeader, { cause: confirmed });
      }
      await new Promise((resolve) => setTimeout(resolve, retryMs));
    }
  }

  #changed(): void {
    for (const listener of this.#listeners) listener();
  }
}

/** Returns true if `work` resolves in time, its error if it rejects, and undefined on timeout. */
async function withinMs(work: Promise<unknown>, waitMs: number): Promise<unknown> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<unknown>((resolve) => {
    timer = setTimeout(() => resolve(undefined), Math.max(waitMs, 0));
  });
  try {
    return await Promise.race([work.then(() => true), late]);
  } catch (error) {
    return error;
  } finally {
    clearTimeout(timer);
  }
}

/** Starts the leader-only work when this manager becomes the leader, and stops it when the manager loses leadership. */
import { Turns, type Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import type { RaftNode } from '#libs/raft';
import type { ReplicatedStore } from '#libs/store';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from '../timing/clock.js';
import { takeOver, type Leaders, type LeaderStore } from './group/index.js';
import type { Membership } from './membership/index.js';

export interface Duty {
  /**
   * May take a while in a large cluster. `lost` aborts if leadership is lost meanwhile, and `stop` is called
   * afterwards.
   */
  start(term: number, lost: AbortSignal): void | Promise<void>;
  stop(): void | Promise<void>;
  /** Shown by `enxame debug loops`. */
  readonly reconciler?: Reconciler;
}

export interface LeaderDutiesOptions {
  /** Started in this order. */
  duties: readonly Duty[];
  /** This manager's entry for the store. `alone` is set after --force-new-cluster, and removes the other managers. */
  self: Parameters<typeof takeOver>[1];
  /** Converts the rows of earlier formats. */
  migrate(): Promise<void>;
  raft: RaftNode;
  store: ReplicatedStore;
  leaderStore: LeaderStore;
  leaders: Leaders;
  membership: Membership;
  /** Aborts when the process is stopping. No duties are started after that. */
  stopping: AbortSignal;
  clock: Clock;
  log: Log;
  fail(error: unknown): void;
}

const readAgainMs = 50;

export class LeaderDuties {
  readonly #options: LeaderDutiesOptions;
  /** Serializes leadership changes: each finishes before the next begins. */
  readonly #turns = new Turns();
  readonly #duties: Duty[];
  #leads = false;
  /** The term that the duties were last started in. */
  #term = 0;
  /** Aborts the startup of duties when leadership is lost. */
  #lost = new AbortController();
  #removed = false;

  constructor(options: LeaderDutiesOptions) {
    this.#options = options;
    this.#duties = [...options.duties];
  }

  /** Adds the loops of the NestJS modules, which load later. They start now if this manager already leads. */
  add(duties: readonly Duty[]): void {
    const { stopping, fail } = this.#options;
    const join = async (): Promise<void> => {
      this.#duties.push(...duties);
      const lost = AbortSignal.any([this.#lost.signal, stopping]);
      for (const duty of duties) if (this.#leads && !lost.aborted) await duty.start(this.#term, lost);
    };
    this.#turns.take(join).catch(fail);
  }

  /** Starts following the Raft group's leadership changes. */
  follow(): void {
    const { raft, fail } = this.#options;
    raft.watchLeadership(({ isLeader }) => {
      if (!isLeader) this.#lost.abort();
      this.#turns.take(() => this.#take(isLeader)).catch(fail);
    });
  }

  get leads(): boolean {
    return this.#leads;
  }

  /** True once the Raft group has removed this manager. */
  get isRemoved(): boolean {
    return this.#removed;
  }

  /** Stops the duties. Call when the Raft group has removed this manager. The agent then stops the process. */
  leaveGroup(): void {
    this.#removed = true;
    this.#lost.abort();
    this.#options.log('info', 'this manager was removed from the Raft group');
    void this.#turns.take(() => this.#take(false));
  }

  /** Resolves when no change of leadership is under way. */
  settled(): Promise<void> {
    return this.#turns.idle();
  }

  /**
   * On a graceful shutdown, a leader first transfers its leadership, so that the cluster is not left without a leader.
   */
  async stop(): Promise<void> {
    const { raft, log } = this.#options;
    if (this.#leads && raft.members().length > 1) {
      await raft.transferLeadership().catch((error: unknown) => {
        log('info', 'cannot hand over the leadership to another manager', { error });
      });
    }
    await this.#turns.idle();
    await this.#take(false);
  }

  async #take(leads: boolean): Promise<void> {
    if (leads === this.#leads) return;
    const duties = this.#duties;
    const { raft, leaderStore, leaders, membership, stopping, log } = this.#options;
    if (!leads) {
      this.#leads = false;
      leaderStore.leadIn(undefined);
      leaders.leading = false;
      await Promise.all(duties.map((duty) => duty.stop()));
      return;
    }
    if (!(await this.#caughtUp())) return;
    this.#leads = true;
    const { role, term } = raft.status();
    this.#term = term;
    this.#lost = new AbortController();
    if (role !== 'leader') this.#lost.abort();
    const lost = AbortSignal.any([this.#lost.signal, stopping]);
    leaderStore.leadIn(term);
    await membership.lead();
    for (const duty of duties) {
      await duty.start(term, lost);
      if (lost.aborted) return;
    }
    leaders.leading = true;
    log('info', 'this manager is now the leader', { term });
  }

  /**
   * Waits until the store contains all writes of earlier leaders, which must happen before any decision. Also corrects
   * this manager's address in the store before it is sent to any node, and converts old rows. Returns false if leadership was lost.
   */
  async #caughtUp(): Promise<boolean> {
    const { raft, store, self, stopping, log } = this.#options;
    while (!this.#removed && !stopping.aborted && raft.status().role === 'leader') {
      try {
        await raft.readIndex();
        const { nodes, cluster } = store.view();
        const corrections = takeOver({ nodes: nodes.all(), cluster }, self, this.#options.clock.nowMs());
        const { role, term } = raft.status();
        if (corrections.length > 0) await store.propose(corrections, { ifTerm: term });
        await this.#options.migrate();
        return role === 'leader';
      } catch (error) {
        log('info', "cannot start the leader's control loops yet", { error });
        await sleep(readAgainMs);
      }
    }
    return false;
  }
}

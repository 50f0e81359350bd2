/** Begins what only the cluster's leader runs when this manager becomes the leader, and ends it when it is not any more. */
import { Turns, type Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import type { RaftNode } from '#libs/raft';
import type { ReplicatedStore } from '#libs/store';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from './clock.js';
import { takeOver, type Leaders, type LeaderStore } from './group/index.js';
import type { Membership } from './membership/index.js';

export interface Duty {
  /** May take a while in a large cluster. `lost`: it leads no more, and `stop` follows. */
  start(term: number, lost: AbortSignal): void | Promise<void>;
  stop(): void | Promise<void>;
  /** Shown by `enxame debug loops`. */
  readonly reconciler?: Reconciler;
}

export interface LeaderDutiesOptions {
  /** Begun in this order. */
  duties: readonly Duty[];
  /** This manager's entry for the store; `alone`: after --force-new-cluster it drops the other managers. */
  self: Parameters<typeof takeOver>[1];
  raft: RaftNode;
  store: ReplicatedStore;
  leaderStore: LeaderStore;
  leaders: Leaders;
  membership: Membership;
  /** The process is stopping: it becomes the leader no more. */
  stopping: AbortSignal;
  clock: Clock;
  log: Log;
  fail(error: unknown): void;
}

const readAgainMs = 50;

export class LeaderDuties {
  readonly #options: LeaderDutiesOptions;
  /** Changes of leadership follow each other: one has ended before the next begins. */
  readonly #turns = new Turns();
  readonly #duties: Duty[];
  #leads = false;
  /** The term that the duties were last started in. */
  #term = 0;
  /** Ends the beginning of duties. */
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

  /** Follows the Raft group from now on. */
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

  /** Call when the Raft group has removed this manager: its duties end. The agent will end the process. */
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

  /** A leader that ends in good order leaves no gap: another one leads before it goes. */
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
   * The store must show all that earlier leaders wrote before anything is decided from it, and where this manager is
   * before anybody is told. False: it leads no more.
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
        return role === 'leader';
      } catch (error) {
        log('info', "cannot start the leader's control loops yet", { error });
        await sleep(readAgainMs);
      }
    }
    return false;
  }
}

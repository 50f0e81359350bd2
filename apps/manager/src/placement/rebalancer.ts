/** Carries out `plan-rebalance.ts` on the leader. */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import type { ClusterStore, IdSource } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, idSourceToken, leaderStoreToken, logToken } from '../api/edge/providers.js';
import { LeaderLoop } from '../api/routing/index.js';
import type { Clock } from '../clock.js';
import type { Duty } from '../leader-duties.js';
import { planRebalance } from './plan-rebalance.js';
import { rebalanceState } from './rebalance-tables.js';

/** Between two plans, however often the store changes. */
const pauseMs = 50;

@Injectable()
@LeaderLoop()
export class Rebalancer implements Duty {
  readonly reconciler: Reconciler;
  #unwatch: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #restUntilMs: number | undefined;

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(logToken) log: Log,
  ) {
    this.reconciler = new Reconciler({
      name: 'rebalancing',
      run: () => this.#step(),
      retryMs: { first: 100, max: 30_000 },
      failed: (error) => log('warn', 'cannot rebalance; retrying', { error }),
      nowMs: () => clock.nowMs(),
    });
  }

  start(): void {
    this.reconciler.start();
    this.#unwatch = this.store.watch(() => {
      if (rebalanceState(this.store.view()) !== undefined) this.reconciler.kick('the cluster changed');
    });
  }

  stop(): Promise<void> {
    this.#unwatch?.();
    clearTimeout(this.#timer);
    return this.reconciler.stop();
  }

  async #step(): Promise<number> {
    const nowMs = this.clock.nowMs();
    const plan = planRebalance({
      view: this.store.view(),
      nowMs,
      newId: this.newId,
      restUntilMs: this.#restUntilMs,
    });
    this.#restUntilMs = plan.restUntilMs;
    clearTimeout(this.#timer);
    if (plan.wakeAtMs !== undefined)
      this.#timer = setTimeout(() => this.reconciler.kick('a timer expired'), plan.wakeAtMs - nowMs);
    if (plan.changes.length > 0) await this.store.propose(plan.changes);
    return pauseMs;
  }
}

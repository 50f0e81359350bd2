/** Executes the plans of `plan-rebalance.ts` on the leader. */
import type { Log } from '#libs/log';
import type { ClusterStore, IdSource } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, idSourceToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { planRebalance } from './plan-rebalance.js';
import { rebalanceState } from './rebalance-tables.js';

/** The minimum pause between two plans, however often the store changes. */
const pauseMs = 50;

@Injectable()
export class Rebalancer extends LeaderLoop {
  #restUntilMs: number | undefined;

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'rebalancing',
      failure: 'cannot rebalance; retrying',
      retryMs: { first: 100, max: 30_000 },
      runsAfter: () => rebalanceState(store.view()) !== undefined,
    });
  }

  protected async run(): Promise<number> {
    const nowMs = this.clock.nowMs();
    const plan = planRebalance({
      view: this.store.view(),
      nowMs,
      newId: this.newId,
      restUntilMs: this.#restUntilMs,
    });
    this.#restUntilMs = plan.restUntilMs;
    this.wakeAt(plan.wakeAtMs);
    if (plan.changes.length > 0) await this.store.propose(plan.changes);
    return pauseMs;
  }
}

/** Deletes expired login links and sessions. The HTTPS port closes again if they were the only tokens. */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import type { ClusterStore } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken } from '../api/edge/providers.js';
import { LeaderLoop } from '../api/routing/index.js';
import type { Clock } from '../clock.js';
import type { Duty } from '../leader-duties.js';
import { isExpired, tokenTable } from '../tokens/token-table.js';

const intervalMs = 60_000;

@Injectable()
@LeaderLoop()
export class SessionSweeper implements Duty {
  readonly reconciler: Reconciler;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    @Inject(leaderStoreToken) store: ClusterStore,
    @Inject(clockToken) clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    this.reconciler = new Reconciler({
      name: 'dashboard sessions',
      run: async () => {
        const tokens = [...tokenTable.rows(store.view()).all()];
        const expired = tokens.filter((token) => token.isSession && isExpired(token, clock.nowMs()));
        if (expired.length > 0)
          await store.propose(expired.map(({ id, version }) => tokenTable.delete(id, version)));
      },
      retryMs: { first: 1_000, max: intervalMs },
      failed: (error) => log('warn', 'cannot delete expired dashboard sessions', { error }),
      nowMs: () => clock.nowMs(),
    });
  }

  start(): void {
    this.reconciler.start();
    this.#timer = setInterval(() => this.reconciler.kick('timer'), intervalMs).unref();
  }

  stop(): Promise<void> {
    clearInterval(this.#timer);
    return this.reconciler.stop();
  }
}

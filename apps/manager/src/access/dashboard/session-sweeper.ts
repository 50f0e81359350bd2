/** Deletes expired login links and sessions. The HTTPS port closes again if they were the only tokens. */
import type { Log } from '#libs/log';
import type { ClusterStore } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { isExpired, tokenTable } from '../tokens/token-table.js';
import { usedJobTokens } from '../logins/login-tables.js';

const intervalMs = 60_000;

@Injectable()
export class SessionSweeper extends LeaderLoop {
  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'dashboard sessions',
      failure: 'cannot delete expired dashboard sessions',
      everyMs: intervalMs,
    });
  }

  protected async run(): Promise<void> {
    const tokens = [...tokenTable.rows(this.store.view()).all()];
    const expired = tokens.filter((token) => token.isSession && isExpired(token, this.clock.nowMs()));
    const spent = [...usedJobTokens.rows(this.store.view()).all()].filter(
      ({ expiresAtMs }) => expiresAtMs < this.clock.nowMs(),
    );
    const changes = [
      ...expired.map(({ id, version }) => tokenTable.delete(id, version)),
      ...spent.map(({ id }) => usedJobTokens.delete(id)),
    ];
    if (changes.length > 0) await this.store.propose(changes);
  }
}

/** Deletes old rollout records from the archive. */
import type { Log } from '#libs/log';
import type { ClusterStore } from '#libs/model';
import { planArchiveTrim } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';

const deletionsPerRunMax = 2_000;

@Injectable()
export class ArchiveTrimmer extends LeaderLoop {
  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly time: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock: time,
      log,
      name: 'rollout archive',
      failure: 'cannot delete old rollout records',
      everyMs: 60_000,
    });
  }

  protected async run(): Promise<void> {
    const changes = planArchiveTrim(this.store.view(), this.time.nowMs());
    if (changes.length > 0) await this.store.propose(changes.slice(0, deletionsPerRunMax));
  }
}

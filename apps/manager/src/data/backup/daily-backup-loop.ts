import type { Log } from '#libs/log';
import type { ClusterStore, NodeConfig } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, configToken, logToken, storeToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { DailyBackup } from './daily-backup.js';

@Injectable()
export class DailyBackupLoop extends LeaderLoop {
  readonly #backup: DailyBackup;
  #isFirstRun = true;

  constructor(
    @Inject(storeToken) store: ClusterStore,
    @Inject(configToken) config: NodeConfig,
    @Inject(clockToken) clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'daily backup',
      failure: 'cannot make the daily backup',
      everyMs: 60_000,
      mayOutlastTerm: true,
    });
    this.#backup = new DailyBackup({ store, config, clock, log });
  }

  protected async run(): Promise<void> {
    // A backup calls this manager's API, which may not be listening yet at the first run.
    if (!this.#isFirstRun) await this.#backup.look();
    this.#isFirstRun = false;
  }
}

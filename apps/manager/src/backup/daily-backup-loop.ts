import type { Log } from '#libs/log';
import type { ClusterStore, NodeConfig } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, configToken, logToken, storeToken } from '../api/edge/providers.js';
import { LeaderLoop } from '../api/routing/index.js';
import type { Clock } from '../clock.js';
import type { Duty } from '../leader-duties.js';
import { DailyBackup } from './daily-backup.js';

@Injectable()
@LeaderLoop()
export class DailyBackupLoop extends DailyBackup implements Duty {
  constructor(
    @Inject(storeToken) store: ClusterStore,
    @Inject(configToken) config: NodeConfig,
    @Inject(clockToken) clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({ store, config, clock, log });
  }
}

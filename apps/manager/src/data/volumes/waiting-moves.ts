/** Starts each waiting move when its turn has come. */
import type { Log } from '#libs/log';
import type { ClusterStore } from '#libs/model';
import { volumeLocks, volumeMoves, volumeTurns } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { backupOperations } from '../volume-backups/tables.js';
import { operationAhead } from './volume-queue.js';
import { VolumesService } from './volumes.service.js';

const tablesOfQueue: string[] = [volumeTurns, volumeLocks, volumeMoves, backupOperations].map(
  ({ name }) => name,
);

@Injectable()
export class WaitingMoves extends LeaderLoop {
  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(VolumesService) private readonly volumes: VolumesService,
    @Inject(clockToken) clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'waiting volume moves',
      failure: 'cannot start a waiting volume move',
      runsAfter: ({ table }) => tablesOfQueue.includes(table),
      mayOutlastTerm: true,
    });
  }

  protected async run(): Promise<void> {
    const view = this.store.view();
    const due = [...volumeTurns.rows(view).all()].filter(
      ({ id, volumes, move }) => move !== undefined && operationAhead(view, volumes, id) === undefined,
    );
    await Promise.all(due.map((turn) => this.volumes.startWaitingMove(turn)));
  }
}

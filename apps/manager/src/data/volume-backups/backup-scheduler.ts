/** Requests the backups and drills that are due. `OperationRunner` executes them. */
import type { Log } from '#libs/log';
import { serviceLabels, type AppliedChange, type ClusterStore, type IdSource } from '#libs/model';
import { backupRecords, lostVolumes, volumeLocations } from '#libs/orchestrator';
import { backupTargets, stateBackups } from '#libs/restic';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, idSourceToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { planSchedule } from './schedule.js';
import { backupSchedules } from './tables.js';

/** Wake at least this often, to notice a clock change. */
const sleepMsMax = 60_000;
const { isSetOn } = serviceLabels.backup.schedule;

const tablesOfSchedules: string[] = [
  backupSchedules,
  backupRecords,
  backupTargets,
  stateBackups,
  volumeLocations,
  lostVolumes,
].map(({ name }) => name);

const isOfLabelledService = (change: AppliedChange): boolean =>
  change.table === 'services' &&
  [change.before, change.after].some((service) => isSetOn(service?.spec ?? {}));

@Injectable()
export class BackupScheduler extends LeaderLoop {
  /** The IDs of the services that have the label or a stored schedule. */
  readonly #services = new Set<string>();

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
      name: 'volume backup schedules',
      failure: 'cannot schedule volume backups',
      runsAfter: ({ table }) => tablesOfSchedules.includes(table),
    });
  }

  protected override begin(): (() => void)[] {
    const view = this.store.view();
    const add = (id: string): void => {
      this.#services.add(id);
      this.reconciler.kick('a service changed');
    };
    for (const { id } of backupSchedules.rows(view).all()) add(id);
    for (const { id, spec } of view.services.all()) if (isSetOn(spec)) add(id);
    return [
      this.store.watch(({ changes }) => {
        for (const change of changes)
          if (isOfLabelledService(change)) add(change.id);
          // A first backup waits for the service to start.
          else if (change.table === 'tasks' && this.#services.has(change.after?.serviceId ?? ''))
            this.reconciler.kick('a task changed');
      }),
    ];
  }

  protected async run(): Promise<void> {
    let nextAtMs = this.clock.nowMs() + sleepMsMax;
    for (const id of this.#services) {
      const view = this.store.view();
      const { changes, wakeAtMs = Infinity } = planSchedule(view, id, {
        nowMs: this.clock.nowMs(),
        newId: this.newId,
      });
      nextAtMs = Math.min(nextAtMs, wakeAtMs);
      if (changes.length > 0) await this.store.propose(changes);
      else if (backupSchedules.rows(view).get(id) === undefined) this.#services.delete(id);
    }
    this.wakeAt(this.#services.size === 0 ? undefined : nextAtMs);
  }
}

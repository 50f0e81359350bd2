/** Removes the temporary job of an `enxame run` whose manager died before cleaning up. */
import type { Log } from '#libs/log';
import { isCommandRun, type ClusterStore, type IdSource } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, idSourceToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import { rootAccess } from '../../api/routing/access.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { planRemoval } from '../../objects/services/service-changes.js';
import { isAbandoned } from './task-choice.js';

const checkMs = 5_000;

@Injectable()
export class RunSweeper extends LeaderLoop {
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
      name: 'one-off commands',
      failure: 'cannot remove the job of a one-off command',
      runsAfter: ({ table, after }) => table === 'services' && isCommandRun(after?.spec),
    });
  }

  protected async run(): Promise<void> {
    const { store, clock, newId } = this;
    let hasRuns = false;
    for (const { id, spec } of store.view().services.all()) {
      if (spec.Mode?.ReplicatedJob === undefined || !isCommandRun(spec)) continue;
      hasRuns = true;
      const [view, nowMs] = [store.view(), clock.nowMs()];
      const service = view.services.get(id);
      if (service?.spec === spec && isAbandoned(view.tasksOfService(id), nowMs))
        await store.propose(planRemoval({ view, nowMs, newId, access: rootAccess() }, service));
    }
    this.wakeAt(hasRuns ? clock.nowMs() + checkMs : undefined);
  }
}

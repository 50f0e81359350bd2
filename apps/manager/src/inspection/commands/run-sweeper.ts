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
  readonly #runs = new Set<string>();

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
    });
  }

  protected override begin(): (() => void)[] {
    const { store } = this;
    const follow = (id: string): void => {
      this.#runs.add(id);
      this.reconciler.kick('a run exists');
    };
    for (const { id, spec } of store.view().services.all()) if (isCommandRun(spec)) follow(id);
    return [
      store.watch(({ changes }) => {
        for (const { table, id, after } of changes)
          if (table === 'services' && isCommandRun(after?.spec)) follow(id);
      }),
    ];
  }

  protected async run(): Promise<void> {
    const { store, clock, newId } = this;
    for (const id of this.#runs) {
      const [view, nowMs] = [store.view(), clock.nowMs()];
      const service = view.services.get(id);
      if (service?.spec.Mode?.ReplicatedJob === undefined || !isCommandRun(service.spec))
        this.#runs.delete(id);
      else if (isAbandoned(view.tasksOfService(service.id), nowMs))
        await store.propose(planRemoval({ view, nowMs, newId, access: rootAccess() }, service));
    }
    this.wakeAt(this.#runs.size > 0 ? clock.nowMs() + checkMs : undefined);
  }
}

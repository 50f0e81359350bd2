/** Backs up the cluster's state and images to the target, and removes old backups. */
import { describeError, type ClusterView } from '#libs/model';
import {
  clusterRepository,
  clusterSnapshotsOf,
  Repository,
  ResticError,
  stateBackupOf,
  stateBackups,
  stateFile,
  statesTagged,
  stateTags,
  type StateBackup,
} from '#libs/restic';
import { Inject, Injectable } from '@nestjs/common';
import { Readable } from 'node:stream';
import { proposeInSequence } from '../api/edge/in-sequence.js';
import { dependenciesToken, type ApiDependencies } from '../api/edge/providers.js';
import { EngineClient } from '../api/engine/engine-client.js';
import { LeaderLoop } from '../leader-loop.js';
import { requireCluster } from '../swarm/swarm.presenter.js';
import { dayMs } from './daily-backup.js';
import { backUpImages } from './image-backup.js';
import { captureState } from './state-file.js';
import { dueAtMs, fingerprintOf, mayChangeFingerprint } from './state-schedule.js';
import { backupTargets, repositoryAccess, targetOf } from './target-table.js';

const retention = { last: 10, daily: 7, weekly: 4, monthly: 6 };

type Outcome = Pick<StateBackup, 'last' | 'failure' | 'prunedAtMs'>;

@Injectable()
export class StateBackupLoop extends LeaderLoop {
  #changedAtMs: number | undefined;
  #running = new AbortController();

  constructor(
    @Inject(dependenciesToken) private readonly deps: ApiDependencies,
    @Inject(EngineClient) private readonly engines: EngineClient,
  ) {
    const { store, clock, log } = deps;
    super({
      store,
      clock,
      log,
      name: 'state backup',
      failure: "cannot record the backup of the cluster's state",
      runsAfter: ({ table }) => table === stateBackups.name,
      mayOutlastTerm: true,
    });
  }

  protected override begin(): (() => void)[] {
    const { store, clock } = this.deps;
    this.#changedAtMs = clock.nowMs();
    const unwatch = store.watch(({ changes }) => {
      if (changes.some(({ table }) => table === backupTargets.name)) this.#running.abort();
      if (this.#changedAtMs !== undefined || !changes.some(mayChangeFingerprint)) return;
      this.#changedAtMs = clock.nowMs();
      this.reconciler.kick('something was deployed');
    });
    return [unwatch, () => this.#running.abort()];
  }

  protected async run(): Promise<void> {
    const { store, leaderStore, clock } = this.deps;
    const view = store.view();
    const state = stateBackupOf(view);
    if (state === undefined) return;
    const atMs = dueAtMs(state, this.#changedAtMs);
    if (atMs > clock.nowMs()) return this.wakeAt(atMs);
    this.#changedAtMs = undefined;
    if (dueAtMs(state) > clock.nowMs() && fingerprintOf(view) === state.last?.fingerprint)
      return this.wakeAt(dueAtMs(state));
    const { signal } = (this.#running = new AbortController());
    const outcome = await this.#backUp(view, state, signal);
    if (signal.aborted) return;
    await proposeInSequence(leaderStore, () => {
      const current = stateBackupOf(store.view());
      if (current === undefined || targetOf(store.view())?.version !== targetOf(view)?.version) return [];
      return [stateBackups.patch(current, { ...outcome, answered: state.requested })];
    });
  }

  async #backUp(view: ClusterView, state: Readonly<StateBackup>, signal: AbortSignal): Promise<Outcome> {
    const { clock, log } = this.deps;
    const atMs = clock.nowMs();
    const clusterId = requireCluster(view).id;
    const repository = new Repository(repositoryAccess(view, clusterRepository), { signal });
    const outcome: Outcome = { failure: undefined };
    try {
      const lines = captureState(this.deps);
      // This removes only the locks of processes that have died, because another cluster may share the target. It also finds a dead target quickly.
      await repository.run(['unlock']);
      const { images, failures } = await backUpImages({
        view,
        clusterId,
        repository,
        engines: this.engines,
        signal,
      });
      const tags = stateTags({ clusterId, services: view.services.size, images });
      await repository.backup({ stdin: Readable.from(lines), filename: stateFile, tags });
      if (failures.length > 0) throw new Error(failures.slice(0, 3).join('; '));
      outcome.last = { atMs, fingerprint: fingerprintOf(view) };
      if (atMs - (state.prunedAtMs ?? state.createdAtMs) >= dayMs) {
        await removeOldBackups(repository, clusterId);
        outcome.prunedAtMs = atMs;
      }
    } catch (error) {
      // A former leader's lock only postpones the removal of old backups.
      if (signal.aborted || (outcome.last && error instanceof ResticError && error.kind === 'locked'))
        return outcome;
      log('error', "cannot back up the cluster's state", { error });
      outcome.failure = { atMs: clock.nowMs(), error: describeError(error) };
    }
    return outcome;
  }
}

export async function removeOldBackups(
  repository: Repository,
  clusterId: string,
  kept: Parameters<Repository['forget']>[0] = retention,
): Promise<void> {
  await repository.forget(kept, statesTagged(clusterId));
  const { states, images } = clusterSnapshotsOf(await repository.snapshots());
  const used = new Set(states.flatMap((state) => state.images));
  await repository.forget(
    images.filter((image) => image.clusterId === clusterId && !used.has(image.id)).map(({ id }) => id),
  );
  await repository.prune();
}

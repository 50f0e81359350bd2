/** Backs up the cluster's state and images to the target, and removes old backups. */
import type { Log } from '#libs/log';
import {
  describeError,
  nextSequence,
  writerOf,
  type ClusterView,
  type ClusterStore,
  type NodeConfig,
} from '#libs/model';
import {
  backupTargets,
  clusterRepository,
  clusterSnapshotsOf,
  damagedSnapshots,
  expiredStates,
  findDamage,
  prepareReupload,
  probeAccess,
  Repository,
  requireWhole,
  ResticError,
  sharingConnections,
  stateBackupOf,
  stateBackups,
  stateFile,
  stateTags,
  whyReadOnly,
  type StateBackup,
} from '#libs/restic';
import { Inject, Injectable } from '@nestjs/common';
import { Readable } from 'node:stream';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, configToken, leaderStoreToken, logToken, storeToken } from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { dayMs } from './daily-backup.js';
import { backUpImages } from './image-backup.js';
import { changeRepository, repairedFields, repositoryRecordOf } from './repository-records.js';
import { StateCapture } from './state-file.js';
import { dueAtMs, fingerprintOf, mayChangeFingerprint } from './state-schedule.js';
import { repositoryAccess, targetOf } from './target-table.js';

type Outcome = Pick<StateBackup, 'last' | 'failure' | 'prunedAtMs' | 'access'> & {
  lostBackups?: string[];
  unrepaired?: string | undefined;
};

@Injectable()
export class StateBackupLoop extends LeaderLoop {
  #changedAtMs: number | undefined;
  #running = new AbortController();

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(leaderStoreToken) private readonly leaderStore: ClusterStore,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) private readonly log: Log,
    @Inject(StateCapture) private readonly state: StateCapture,
    @Inject(EngineClient) private readonly engines: EngineClient,
  ) {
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
    const { store, clock } = this;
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
    const { store, leaderStore, clock } = this;
    const view = store.view();
    const state = stateBackupOf(view);
    if (state === undefined || whyReadOnly(view) !== undefined) return;
    const nowMs = clock.nowMs();
    // A clock that was set back must not postpone the backup of a change.
    this.#changedAtMs &&= Math.min(this.#changedAtMs, nowMs);
    const atMs = dueAtMs(state, this.#changedAtMs, nowMs);
    if (atMs > nowMs) return this.wakeAt(atMs);
    this.#changedAtMs = undefined;
    if (dueAtMs(state, Infinity, nowMs) > nowMs && fingerprintOf(view) === state.last?.fingerprint)
      return this.wakeAt(dueAtMs(state));
    const { signal } = (this.#running = new AbortController());
    const { lostBackups, unrepaired, ...outcome } = await sharingConnections(() =>
      this.#backUp(view, state, signal),
    );
    if (signal.aborted) return;
    await proposeInSequence(leaderStore, () => {
      const current = stateBackupOf(store.view());
      if (current === undefined || targetOf(store.view())?.version !== targetOf(view)?.version) return [];
      const repaired = {
        ...repairedFields(view, clusterRepository, unrepaired),
        lostBackups: lostBackups?.length ? lostBackups : undefined,
      };
      return [
        stateBackups.patch(current, { ...outcome, answered: state.requested }),
        ...(lostBackups === undefined ? [] : changeRepository(store.view(), clusterRepository, repaired)),
      ];
    });
  }

  async #backUp(view: ClusterView, state: Readonly<StateBackup>, signal: AbortSignal): Promise<Outcome> {
    const { clock, log } = this;
    const atMs = clock.nowMs();
    const repository = new Repository(repositoryAccess(view, clusterRepository), { signal });
    const outcome: Outcome = { failure: undefined };
    try {
      const lines = this.state.capture();
      // Another cluster may share the target, so remove only stale locks. This also detects an unreachable target
      // quickly.
      await repository.removeStaleLocks();
      const { failures, lostBackups, unrepaired } = await this.#store(view, repository, lines, signal);
      Object.assign(outcome, { lostBackups, unrepaired });
      if (failures.length > 0) throw new Error(failures.slice(0, 3).join('; '));
      outcome.last = { atMs, fingerprint: fingerprintOf(view) };
      if (Math.abs(atMs - (state.prunedAtMs ?? state.createdAtMs)) >= dayMs && lostBackups.length === 0) {
        // The owner may have changed the bucket's policy since the target was set.
        const access = await probeAccess(repository);
        if (access === 'full' || access === 'append-only') outcome.access = access;
        if (access === 'full' && unrepaired === undefined)
          await removeOldBackups(repository, writerOf(requireCluster(view)).id);
        if (access !== undefined) outcome.prunedAtMs = atMs;
      }
    } catch (error) {
      // A lock error after the upload is no failure: a former leader's lock only postpones the removal of old backups.
      if (signal.aborted || (outcome.last && error instanceof ResticError && error.kind === 'locked'))
        return outcome;
      log('error', "cannot back up the cluster's state", { error });
      outcome.failure = { atMs: clock.nowMs(), error: describeError(error) };
    }
    return outcome;
  }

  /** Uploads the images and the state. If the repository is damaged, this uploads their lost data again. */
  async #store(
    view: ClusterView,
    repository: Repository,
    lines: Iterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<{ failures: string[]; lostBackups: string[]; unrepaired?: string }> {
    const cluster = requireCluster(view);
    const { id: writer, ancestors, host } = writerOf(cluster, this.config.nodeName);
    const isSuspect = repositoryRecordOf(view, clusterRepository)?.damage !== undefined;
    const damage = await findDamage(repository, isSuspect ? Infinity : 0);
    const unrepaired = damage && (await prepareReupload(repository, damage));
    const damaged = damage && !unrepaired ? await damagedSnapshots(repository) : [];
    const { states, images: stored } = clusterSnapshotsOf(await repository.snapshots());
    const common = { clusterId: cluster.id, writer };
    const { images, failures } = await backUpImages({
      ...common,
      stored: stored.filter(({ id }) => !damaged.includes(id.slice(0, 8))),
      view,
      repository,
      engines: this.engines,
      signal,
    });
    const tags = stateTags({
      ...common,
      ancestors,
      host,
      sequence: nextSequence(states),
      parent: states.findLast((each) => each.writer === writer)?.id,
      services: view.services.size,
      images,
    });
    const force = damage !== undefined;
    const { id } = await repository.backup({ stdin: Readable.from(lines), filename: stateFile, tags, force });
    if (unrepaired !== undefined) {
      for (const each of [id, ...images]) await requireWhole(repository, each, unrepaired);
      return { failures, lostBackups: [], unrepaired };
    }
    const lostBackups = damage === undefined ? [] : await damagedSnapshots(repository);
    if ([id, ...images].some((each) => lostBackups.includes(each.slice(0, 8))))
      throw new ResticError('damaged', repository.location, 'even the new backup cannot be restored');
    return { failures, lostBackups };
  }
}

async function removeOldBackups(repository: Repository, writer: string): Promise<void> {
  await repository.forget(expiredStates(clusterSnapshotsOf(await repository.snapshots()), writer));
  await repository.prune();
}

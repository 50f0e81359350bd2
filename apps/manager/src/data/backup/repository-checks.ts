/** Checks each repository at the target once a day, within a budget of downloads. A check only reads: the next backup repairs. */
import type { Log } from '#libs/log';
import { describeError, writerOf, type ClusterStore, type ClusterView } from '#libs/model';
import { backupRecords, servicesMounting } from '#libs/orchestrator';
import {
  backupsIn,
  clusterRepository,
  clusterSnapshotsOf,
  findDamage,
  isNewDamage,
  Repository,
  sharingConnections,
  stateBackupOf,
  whyReadOnly,
  type Snapshot,
  type StateSnapshot,
} from '#libs/restic';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { noticeVanished } from '../volume-backups/target-survey.js';
import { activeOperationsOn, recordOf } from '../volume-backups/tables.js';
import { dayMs } from './daily-backup.js';
import { repositoryNameOf, repositoryRecordOf, updateRepository } from './repository-records.js';
import { repositoryAccess } from './target-table.js';

/** The download budget per repository and day, not counting the index and directory listings. */
const readBytesMax = 100_000_000;
const retryMs = 3_600_000;

/**
 * Returns a description of the problem, if any: damage, a missing backup, or no complete backup at all. A failed check
 * is recorded too, because an unchecked repository must not count as healthy.
 */
export async function checkRepository(
  store: ClusterStore,
  name: string,
  clock: Clock,
  { signal, readsAll = false }: { signal?: AbortSignal; readsAll?: boolean } = {},
): Promise<string | undefined> {
  const view = store.view();
  const repository = new Repository(repositoryAccess(view, name), { signal });
  const { damage: known, lostBackups } = repositoryRecordOf(view, name) ?? {};
  try {
    const { found, isReported, snapshots } = await sharingConnections(async () => {
      // If damage is known, read everything: a new sample could miss it.
      const damage = await findDamage(repository, known === undefined && !readsAll ? readBytesMax : Infinity);
      return {
        found: damage,
        isReported: damage && lostBackups && !(await isNewDamage(repository, damage, lostBackups)),
        // restic's own check passes on a repository that has lost all of its snapshots.
        snapshots: await repository.snapshots(),
      };
    });
    const volume = name === clusterRepository ? undefined : name.slice('volumes/'.length);
    const backups = backupsIn(snapshots);
    const hasVanished =
      volume === undefined
        ? lacksLastState(view, snapshots)
        : await noticeVanished(store, view, { volume, backups, nowMs: clock.nowMs() });
    const loss = hasVanished ? 'a backup that this cluster made is missing' : undefined;
    // A volume's missing backups are reported separately, so they do not count as damage here.
    const damage = (isReported ? known : found?.description) ?? (volume === undefined ? loss : undefined);
    await updateRepository(store, view, name, {
      checkedAtMs: clock.nowMs(),
      checkError: undefined,
      // Write `damage` only if this check changed it, so that a clean sample does not erase what a restore found
      // meanwhile.
      ...(damage !== known && { damage }),
      ...(found === undefined && lostBackups && { lostBackups: undefined }),
    });
    const isEmpty = (volume === undefined ? clusterSnapshotsOf(snapshots).states : backups).length === 0;
    return found?.description ?? loss ?? (isEmpty ? 'the target has no complete backup' : undefined);
  } catch (error) {
    if (!signal?.aborted)
      await updateRepository(store, view, name, {
        checkedAtMs: clock.nowMs(),
        checkError: describeError(error),
      });
    throw error;
  }
}

/**
 * True if the last recorded state backup, or one of its images, is missing from `snapshots`. A snapshot has the time of its upload, which is
 * later than the recorded time. Snapshots of format 5 name no writer, so they match by time alone.
 */
export function lacksLastState(view: ClusterView, snapshots: readonly Snapshot[]): boolean {
  const { last } = stateBackupOf(view) ?? {};
  const { id } = writerOf(requireCluster(view));
  const isLast = ({ writer, sequence, atMs }: StateSnapshot): boolean =>
    (writer === id || sequence === undefined) && atMs >= last!.atMs - 1_000;
  if (last === undefined) return false;
  const { states, images } = clusterSnapshotsOf(snapshots);
  return !states.findLast(isLast)?.images.every((used) => images.some((image) => image.id === used));
}

/** Returns the first repository whose check is due. Pure. */
export function dueRepository(view: ClusterView, nowMs: number): string | undefined {
  const state = stateBackupOf(view);
  if (state === undefined || state.isRestoring || whyReadOnly(view) !== undefined) return undefined;
  const volumes = [...backupRecords.rows(view).all()].filter(
    ({ id }) =>
      recordOf(view, id)?.lastBackup &&
      servicesMounting(view, id).length > 0 &&
      activeOperationsOn(view, [id]).length === 0,
  );
  return [
    ...(state.last === undefined ? [] : [{ name: clusterRepository, sinceMs: state.createdAtMs }]),
    ...volumes.map(({ id, createdAtMs }) => ({ name: repositoryNameOf(id), sinceMs: createdAtMs })),
  ].find(({ name, sinceMs }) => {
    const { checkedAtMs = sinceMs, checkError, damage } = repositoryRecordOf(view, name) ?? {};
    // A damaged repository is not checked again until the next backup. A check time in the future comes from a wrong
    // clock, hence `Math.abs`.
    return (
      damage === undefined && Math.abs(nowMs - checkedAtMs) >= (checkError === undefined ? dayMs : retryMs)
    );
  })?.name;
}

@Injectable()
export class RepositoryCheckLoop extends LeaderLoop {
  #term = new AbortController();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'backup checks',
      failure: 'cannot check a repository at the backup target',
      everyMs: 60_000,
      mayOutlastTerm: true,
    });
  }

  protected override begin(): (() => void)[] {
    const term = (this.#term = new AbortController());
    return [() => term.abort()];
  }

  protected async run(): Promise<void> {
    const name = dueRepository(this.store.view(), this.clock.nowMs());
    if (name === undefined) return;
    await checkRepository(this.store, name, this.clock, { signal: this.#term.signal });
    this.reconciler.kick('a check ended');
  }
}

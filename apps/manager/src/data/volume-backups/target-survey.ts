/**
 * Periodically lists each scheduled volume's backups at the target, so that lost backups are noticed before they are
 * needed.
 */
import { backupTargets } from '#libs/restic';
import type { Log } from '#libs/log';
import { describeError, writerOf, type ClusterStore, type ClusterView, type VolumeBackup } from '#libs/model';
import { hasVanished, latestOf, type Listing, type NodeReference } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import { targetOf } from '../backup/target-table.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { backupStates } from './backup-states.js';
import { afterListing, type Listed } from './doubts.js';
import { planForgottenRecords } from './forgotten-records.js';
import { NodeJobs } from './node-jobs.js';
import { activeOperationsOn, changeRecord, recordOf } from './tables.js';

const passMs = 60_000;
const listEveryMs = 3_600_000;

export async function readTarget(
  jobs: NodeJobs,
  view: ClusterView,
  volume: string,
  worker?: Pick<NodeReference, 'id'>,
): Promise<Listed> {
  try {
    return listedOf(view, await jobs.list(view, volume, worker));
  } catch (error) {
    return { error: describeError(error) };
  }
}

export function listedOf(view: ClusterView, backups: readonly VolumeBackup[]): Listing {
  return { backups, writer: writerOf(requireCluster(view)) };
}

/** `before` is the view from before the target was read. */
export function storeListing(
  store: ClusterStore,
  before: ClusterView,
  id: string,
  listed: Listed,
  nowMs: number,
): Promise<void> {
  return proposeInSequence(store, () => {
    const view = store.view();
    const [record, target] = [recordOf(view, id), targetOf(view)?.address];
    // A backup that has ended meanwhile may be missing from this list.
    if (target === undefined || target !== targetOf(before)?.address) return [];
    if (record?.version !== recordOf(before, id)?.version) return [];
    return [changeRecord(view, { id, target, ...afterListing(record, listed, nowMs) })];
  });
}

/**
 * Returns true if `backups`, which the caller listed for another purpose, lacks a backup that the cluster has on
 * record. Also stores any change of doubt, so that the status agrees with the list without waiting for the next survey.
 */
export async function noticeVanished(
  store: ClusterStore,
  before: ClusterView,
  { volume, backups, nowMs }: { volume: string; backups: readonly VolumeBackup[]; nowMs: number },
): Promise<boolean> {
  const [record, listed] = [recordOf(before, volume), listedOf(before, backups)];
  if (record === undefined) return false;
  const [was, { doubt }, known] = [record.doubt, afterListing(record, listed, nowMs), latestOf(record)];
  if (doubt?.kind !== was?.kind || doubt?.good.id !== was?.good.id)
    await storeListing(store, before, volume, listed, nowMs);
  const hasLostGood = Boolean(was?.good.id) && doubt?.good.id === '';
  return (
    doubt?.kind === 'vanished' || hasLostGood || (known !== undefined && hasVanished(known, listed, record))
  );
}

@Injectable()
export class TargetSurvey extends LeaderLoop {
  #startedAtMs = 0;

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(NodeJobs) private readonly jobs: NodeJobs,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'volume backup survey',
      failure: 'cannot store which volume backups the target has',
      everyMs: passMs,
      mayOutlastTerm: true,
      runsAfter: ({ table }) => table === backupTargets.name,
    });
  }

  protected override begin(): (() => void)[] {
    this.#startedAtMs = this.clock.nowMs();
    return [];
  }

  protected async run(): Promise<void> {
    const view = this.store.view();
    const forgotten = planForgottenRecords(view, this.clock.nowMs());
    if (forgotten.length > 0) await this.store.propose(forgotten);
    // After a restart, this manager's own node may not be able to read the target yet.
    if (Math.abs(this.clock.nowMs() - this.#startedAtMs) < passMs / 2) return;
    if (targetOf(view) === undefined) return;
    for (const { volume, schedule, record } of backupStates(view, this.clock.nowMs()))
      if ((schedule ?? record?.doubt) !== undefined && this.reconciler.isOn && this.#isDue(volume)) {
        const before = this.store.view();
        const listed = await readTarget(this.jobs, before, volume);
        await storeListing(this.store, before, volume, listed, this.clock.nowMs());
      }
  }

  #isDue(volume: string): boolean {
    const view = this.store.view();
    const { listing } = recordOf(view, volume) ?? {};
    if (activeOperationsOn(view, [volume]).length > 0) return false;
    return (
      listing === undefined ||
      listing.error !== undefined ||
      Math.abs(this.clock.nowMs() - listing.atMs) >= listEveryMs
    );
  }
}

/** Prepares a volume's repository for an upload. Throws if the backup must not be made. */
import { EnxameError, type BackupJob } from '#libs/model';
import {
  backupsIn,
  findDamage,
  incompleteTag,
  prepareReupload,
  writerTag,
  type Repository,
} from '#libs/restic';
import type { LocalVolume } from '#libs/runtime';
import { isShared, chooseLineToWrite, type Succession } from './choose-line.js';

type Job = BackupJob<unknown>;
type Wanted = Omit<Job['volumes'][number], 'repository'> & { repository: Repository; volume: LocalVolume };

export type UncheckedSource = Wanted & Pick<Succession, 'place' | 'notice'> & { isShared: boolean };

export type Source = UncheckedSource & {
  /** For `repository.backup`. */
  uploadOptions: { tags: string[]; force: boolean };
  wasDamaged: boolean;
  /** Damage that only the user can repair. */
  unrepaired: string | undefined;
};

/**
 * Removes the locks that earlier jobs left. Returns true if it removed one that was not stale yet, in which case the
 * caller must not prune. Such a lock is usually a dead node's, but may belong to another cluster's first upload, whose
 * data a prune would delete. An exclusive lock stays until it is stale: it may belong to a prune that is deleting data
 * which this upload would refer to.
 */
export async function clearLocks(
  repository: Pick<Repository, 'removeStaleLocks' | 'locks' | 'unlock'>,
  hasOtherWriters: boolean,
  mayBeLocked: boolean,
): Promise<boolean> {
  if (hasOtherWriters || mayBeLocked) await repository.removeStaleLocks();
  if (hasOtherWriters || !mayBeLocked) return false;
  const locks = await repository.locks();
  if (locks.length === 0 || locks.some(({ isExclusive }) => isExclusive)) return false;
  await repository.unlock();
  return true;
}

export async function prepareSource(wanted: Wanted, job: Job, nowMs: number): Promise<UncheckedSource> {
  const { repository, mayBeLocked } = wanted;
  const snapshots = await repository.snapshots();
  const situation = { ...wanted, backups: backupsIn(snapshots), writer: job.writer, nowMs };
  const { place, objection, notice } = chooseLineToWrite(situation);
  if (objection !== undefined && !job.isManual) throw new EnxameError('failed-precondition', objection);
  if (snapshots.length === 0) await repository.ensure();
  const hasBrokenLock = await clearLocks(repository, isShared(situation), mayBeLocked);
  return {
    ...wanted,
    place,
    notice,
    isShared: isShared(situation) || hasBrokenLock,
    shouldPrune: wanted.shouldPrune && !hasBrokenLock,
  };
}

/** Checks the repositories for damage, because a new backup reuses the data of earlier ones. */
export async function checkSources(sources: readonly UncheckedSource[], { writer }: Job): Promise<Source[]> {
  const tags = [incompleteTag, writerTag(writer.id)];
  const checked: Source[] = [];
  for (const source of sources) {
    const damage = await findDamage(source.repository, source.isSuspect ? Infinity : 0);
    const unrepaired = damage && (await prepareReupload(source.repository, damage));
    const wasDamaged = damage !== undefined;
    checked.push({ ...source, uploadOptions: { tags, force: wasDamaged }, wasDamaged, unrepaired });
  }
  return checked;
}

/** Prepares a volume's repository for an upload. Throws if the backup must not be made. */
import { EnxameError, type BackupJob, type Writer } from '#libs/model';
import {
  backupsIn,
  findDamage,
  incompleteTag,
  prepareReupload,
  writerTag,
  type Repository,
} from '#libs/restic';
import type { LocalVolume } from '#libs/runtime';
import { isShared, planSuccession, type Succession } from './succession.js';

type Job = BackupJob<unknown>;
type Wanted = Omit<Job['volumes'][number], 'repository'> & { repository: Repository; volume: LocalVolume };

export type Source = Wanted &
  Pick<Succession, 'place' | 'notice'> & {
    /** For `repository.backup`. */
    uploadOptions: { tags: string[]; force: boolean };
    wasDamaged: boolean;
    isShared: boolean;
  };

/**
 * A leader with version 0.6.0 sends no writer. Its backups then record none, and continue the line of backups without a
 * writer.
 */
export const unnamedWriter: Writer = { id: '', host: '', ancestors: [], sinceMs: 0 };

export async function prepareSource(wanted: Wanted, job: Job, nowMs: number): Promise<Source> {
  const { repository, mayBeLocked, isSuspect } = wanted;
  const { writer = unnamedWriter } = job;
  const snapshots = await repository.snapshots();
  const situation = { ...wanted, backups: backupsIn(snapshots), writer, nowMs };
  const { place, objection, notice } = planSuccession(situation);
  if (objection !== undefined && !job.isManual) throw new EnxameError('failed-precondition', objection);
  if (snapshots.length === 0) await repository.ensure();
  if (isShared(situation)) await repository.removeStaleLocks();
  else if (mayBeLocked) await repository.unlock();
  // A backup reuses the data of earlier ones, so any damage in the repository would affect it too.
  const damage = await findDamage(repository, isSuspect ? Infinity : 0);
  if (damage !== undefined) await prepareReupload(repository, damage);
  const tags = job.writer === undefined ? [incompleteTag] : [incompleteTag, writerTag(writer.id)];
  return {
    ...wanted,
    place: job.writer === undefined ? {} : place,
    notice,
    uploadOptions: { tags, force: damage !== undefined },
    wasDamaged: damage !== undefined,
    isShared: isShared(situation),
  };
}

/** Decides which records about backups the cluster no longer needs. The backups themselves stay on the target. Pure. */
import type { Change, ClusterView, ObjectMeta } from '#libs/model';
import { backupRecords, dataNodesOf, isLostVolume, servicesMounting } from '#libs/orchestrator';
import { clusterRepository, repositoryRecords } from '#libs/restic';
import { repositoryRecordOf } from '../backup/repository-records.js';
import { activeOperationsOn, changeRecord, recordOf } from './tables.js';

/** For this long, `enxame volume backups` still lists a volume that has been removed. */
const unusedRecordLifeMs = 90 * 86_400_000;

/** Clears what the records say about a former target, and deletes those of volumes that have been gone for long. */
export function planForgottenRecords(view: ClusterView, nowMs: number): Change[] {
  const isGone = (volume: string, { updatedAtMs }: ObjectMeta): boolean =>
    nowMs - updatedAtMs > unusedRecordLifeMs &&
    servicesMounting(view, volume).length + dataNodesOf(view, volume).length === 0 &&
    activeOperationsOn(view, [volume]).length === 0 &&
    !isLostVolume(view, volume);
  const volumes = [...backupRecords.rows(view).all()].flatMap((row) => {
    const { id, version } = row;
    const record = recordOf(view, id);
    if (record === undefined || isGone(id, row)) return backupRecords.delete(id, version);
    return record.target === row.target ? [] : changeRecord(view, { id, target: record.target });
  });
  const repositories = [...repositoryRecords.rows(view).all()].filter((row) => {
    const volume = row.id.slice('volumes/'.length);
    if (repositoryRecordOf(view, row.id) === undefined) return true;
    return (
      row.id !== clusterRepository && isGone(volume, row) && isGone(volume, recordOf(view, volume) ?? row)
    );
  });
  return [...volumes, ...repositories.map(({ id, version }) => repositoryRecords.delete(id, version))];
}

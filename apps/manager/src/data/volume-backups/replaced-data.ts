/**
 * Updates the backup records after an import, unconfirmed restore, stack undo or failover has replaced a volume's data.
 * Pure.
 */
import type { Change, ClusterView } from '#libs/model';
import { changeRepository, repositoryNameOf } from '../backup/repository-records.js';
import { changeRecord, recordOf } from './tables.js';

/**
 * Makes a backup due, because a restore would bring back the data that was just replaced. That backup begins a new line,
 * so that its retention cannot remove the last backups of the earlier data.
 */
export function planReplaced(view: ClusterView, id: string, nowMs: number): Change[] {
  const record = recordOf(view, id);
  if (record === undefined) return [];
  return [
    changeRecord(view, { id, target: record.target, replacedAtMs: nowMs }),
    // The empty ID matches no backup.
    ...changeRepository(view, repositoryNameOf(id), { restoredFrom: '' }),
  ];
}

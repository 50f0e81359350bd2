/**
 * Updates the backup records when a volume gets another copy of its data: by a move, an import, an unconfirmed restore,
 * a stack's undo, a failover or `enxame volume use`. Pure.
 */
import type { Change, ClusterView } from '#libs/model';
import { isLostVolume, isOnlyOn, type NodeReference } from '#libs/orchestrator';
import { changeRepository, repositoryNameOf } from '../backup/repository-records.js';
import { afterInspection } from './doubts.js';
import { activeOperationsOn, backupOperations, changeRecord, recordOf } from './tables.js';

/** The copy that the data is taken from. */
type Source = Parameters<typeof afterInspection>[1];

/**
 * Makes a backup due, because a restore would bring back the data that was just replaced. That backup begins a new line,
 * so that its retention cannot remove the last backups of the earlier data.
 */
export function planReplaced(view: ClusterView, id: string, nowMs: number, source: Source = {}): Change[] {
  const record = recordOf(view, id);
  if (record === undefined) return [];
  return [
    changeRecord(view, {
      id,
      target: record.target,
      replacedAtMs: nowMs,
      ...afterInspection(record, source),
    }),
    // The empty ID matches no backup.
    ...changeRepository(view, repositoryNameOf(id), { restoredFrom: '' }),
  ];
}

/** The user has chosen the copy on `node`. Unless that was the only one in use, the latest backup is of other data. */
export function planChosen(
  view: ClusterView,
  id: string,
  { node, copy, nowMs }: { node: NodeReference; copy: Source; nowMs: number },
): Change[] {
  if (!isLostVolume(view, id) && isOnlyOn(view, id, node)) return planInspected(view, id, copy);
  return [...planReplaced(view, id, nowMs, copy), ...planAbandonedBackups(view, id, nowMs)];
}

/** Ends a running backup of a copy that the user has given up. It would count as a backup of the data that follows. */
export function planAbandonedBackups(view: ClusterView, id: string, endedAtMs: number): Change[] {
  const error = `volume ${id} was given other data meanwhile`;
  return activeOperationsOn(view, [id])
    .filter(({ kind, state }) => kind === 'backup' && state === 'running')
    .map((operation) => backupOperations.patch(operation, { state: 'failed', error, endedAtMs }));
}

/** Judges the copy that a move takes the data from, because the new copy will not show how old that was. */
export function planInspected(view: ClusterView, id: string, source: Source): Change[] {
  const record = recordOf(view, id);
  const fields = afterInspection(record, source);
  return record && 'doubt' in fields ? [changeRecord(view, { id, target: record.target, ...fields })] : [];
}

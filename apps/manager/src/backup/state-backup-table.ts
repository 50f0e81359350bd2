/** How the backups of the cluster's state to the target are going. */
import { FeatureTable, type ClusterView, type ObjectMeta } from '#libs/model';
import { targetId } from './target-table.js';

export interface StateBackup extends ObjectMeta {
  id: string;
  /** Counts the requests for a backup. One is due while `answered` is lower. */
  requested: number;
  answered: number;
  /** The last complete backup. `fingerprint` stands for what was deployed then. */
  last?: { atMs: number; fingerprint: string } | undefined;
  failure?: { atMs: number; error: string } | undefined;
  prunedAtMs?: number | undefined;
}

export const stateBackups = new FeatureTable<StateBackup>({ name: 'backup-target/state-backup' });

export function stateBackupOf(view: ClusterView): Readonly<StateBackup> | undefined {
  return stateBackups.rows(view).get(targetId);
}

/** What the cluster stores about its backup target. A restore rewrites both rows before any manager runs. */
import { FeatureTable, type ClusterView, type ObjectMeta, type TargetBackupHealth } from '#libs/model';
import type { Target } from './target.js';

export interface StoredTarget extends ObjectMeta, Target {
  id: string;
  recoveryKey: string;
}

/** A cluster has at most one target. */
export const targetId = 'target';

export const backupTargets = new FeatureTable<StoredTarget>({ name: 'backup-target/target' });

/** How the backups of the cluster's state to the target are going. */
export interface StateBackup extends ObjectMeta {
  id: string;
  /** Counts the requests for a backup. One is due while `answered` is lower. */
  requested: number;
  answered: number;
  /** The last complete backup. `fingerprint` stands for what was deployed then. */
  last?: { atMs: number; fingerprint: string } | undefined;
  failure?: { atMs: number; error: string } | undefined;
  /** `enxame restore --from` has not finished. A backup now would become the newest, and lack what is still missing. */
  isRestoring?: true | undefined;
  prunedAtMs?: number | undefined;
}

export const stateBackups = new FeatureTable<StateBackup>({ name: 'backup-target/state-backup' });

export function stateBackupOf(view: ClusterView): Readonly<StateBackup> | undefined {
  return stateBackups.rows(view).get(targetId);
}

export function targetBackupHealth(view: ClusterView): { targetBackup?: TargetBackupHealth } {
  const state = stateBackupOf(view);
  if (state === undefined) return {};
  const { last, updatedAtMs, failure, isRestoring } = state;
  return { targetBackup: { sinceMs: last?.atMs ?? updatedAtMs, error: failure?.error, isRestoring } };
}

/**
 * What the cluster stores about its backup target. A restore rewrites the `StoredTarget` and `StateBackup` rows before
 * any manager runs.
 */
import {
  FeatureTable,
  historyOf,
  type ClusterView,
  type ObjectMeta,
  type TargetBackupHealth,
} from '#libs/model';
import type { Target } from './target.js';

export interface StoredTarget extends ObjectMeta, Target {
  id: string;
  recoveryKey: string;
  /**
   * The earlier targets and their keys, set once `--key-file` has replaced a key. The first entry has the cluster's own
   * key.
   */
  formerKeys?: { address: string; recoveryKey: string }[] | undefined;
}

/** What the credentials may do. `append-only`: they can delete restic's locks, but no backups. */
export const targetAccesses = ['full', 'append-only', 'read-only'] as const;
export type TargetAccess = (typeof targetAccesses)[number];

/** A cluster has at most one target. */
export const targetId = 'target';

export const backupTargets = new FeatureTable<StoredTarget>({ name: 'backup-target/target' });

/** The status of the backups of the cluster's state to the target. */
export interface StateBackup extends ObjectMeta {
  id: string;
  /** Counts the requests for a backup. A backup is due while `answered` is lower than `requested`. */
  requested: number;
  answered: number;
  /** The last complete backup. `fingerprint` identifies what was deployed at that time. */
  last?: { atMs: number; fingerprint: string } | undefined;
  failure?: { atMs: number; error: string } | undefined;
  /**
   * Set until `enxame restore --from` has finished. A backup made meanwhile would become the newest one, but would lack
   * the data that is not restored yet.
   */
  isRestoring?: true | undefined;
  restoreEndedAtMs?: number;
  prunedAtMs?: number | undefined;
  /** Absent until the target has been tested. */
  access?: TargetAccess | undefined;
}

export const stateBackups = new FeatureTable<StateBackup>({
  name: 'backup-target/state-backup',
  isStatus: true,
});

export function stateBackupOf(view: ClusterView): Readonly<StateBackup> | undefined {
  return stateBackups.rows(view).get(targetId);
}

/** What the cluster knows about one repository at its target. */
export interface RepositoryRecord extends ObjectMeta {
  /** The repository's name: `cluster` or `volumes/NAME`. */
  id: string;
  /** The address of the target that the record is about. */
  target: string;
  /** When the last check ended. `checkError` is set if the check could not be carried out. */
  checkedAtMs?: number | undefined;
  checkError?: string | undefined;
  /** Set by a check or a failed read, until the next backup has uploaded the missing data. */
  damage?: string | undefined;
  /** Set by a backup: the older backups that remain damaged, because their data exists nowhere else. */
  lostBackups?: string[] | undefined;
  /** The backup that was restored into the volume since its last backup. Empty if there were several. */
  restoredFrom?: string | undefined;
}

export const repositoryRecords = new FeatureTable<RepositoryRecord>({
  name: 'backup-lines/repository',
  isStatus: true,
});

/**
 * Returns the time until which alerts are suppressed, or 0 if the cluster was never restored. During a restore every
 * service is down and the user is watching. Alerts resume two minutes after the restore ends, or after a day if it was
 * abandoned.
 */
export function restoreQuietUntilMs(view: ClusterView): number {
  const { isRestoring, restoreEndedAtMs } = stateBackupOf(view) ?? {};
  if (isRestoring) return historyOf(view.cluster).atMs + 86_400_000;
  return restoreEndedAtMs === undefined ? 0 : restoreEndedAtMs + 120_000;
}

/** Undefined if the cluster may write to its target. */
export function whyReadOnly(view: ClusterView): string | undefined {
  if (view.cluster?.rehearsal !== undefined)
    return 'this cluster is a rehearsal, and writes nothing to its backup target';
  return stateBackupOf(view)?.access === 'read-only'
    ? 'the credentials of the backup target are read-only'
    : undefined;
}

export function targetBackupHealth(view: ClusterView): { targetBackup?: TargetBackupHealth } {
  const state = stateBackupOf(view);
  if (state === undefined) return {};
  const { last, updatedAtMs, failure, isRestoring } = state;
  const readOnly = whyReadOnly(view);
  return {
    targetBackup: {
      sinceMs: last?.atMs ?? updatedAtMs,
      lastAtMs: last?.atMs,
      error: failure?.error,
      isRestoring,
      ...(readOnly && { readOnly }),
    },
  };
}

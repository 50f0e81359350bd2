/**
 * Decides when the cluster's state is backed up to the target: daily, on request, and soon after a change that a
 * restore would need. Pure.
 */
import {
  coreTableNames,
  featureOfTable,
  isStatusTable,
  type AppliedChange,
  type ClusterView,
  type ObjectMeta,
  type Task,
} from '#libs/model';
import { backupRecords, type BackupRecord } from '#libs/orchestrator';
import type { StateBackup } from '#libs/restic';
import { createHash } from 'node:crypto';
import { dayMs } from './daily-backup.js';

/** Wait this long after a change, because a deployment consists of many changes. */
const settleMs = 10_000;
const pauseMs = 60_000;
const retryMs = 300_000;

/** The core tables that hold no settings, or have a rule of their own below. */
const otherTables = ['clusters', 'revisions', 'tasks', 'attachments'] as const;
/** In these tables, only spec changes trigger a backup. Writes by the leader's loops do not. */
const specTables = coreTableNames.filter(
  (name): name is Exclude<typeof name, (typeof otherTables)[number]> =>
    !otherTables.some((other) => other === name),
);

const holdsSettings = (table: string): boolean =>
  featureOfTable(table) !== undefined && !isStatusTable(table);

const specVersionOf = ({ specVersion, version }: Readonly<ObjectMeta>): number => specVersion ?? version;

/** A finished job triggers a backup, because a restore would repeat a migration that the backup shows as running. */
const isFinishedJob = ({ desiredState, status, run }: Readonly<Task>): boolean =>
  desiredState === 'complete' && status.state === 'complete' && run === undefined;

/** A sign of lost data or a failed drill triggers a backup, because a restore must warn of it until it is settled. */
function alarmOf(record: unknown): string {
  const { doubt, lastDrill } = (record ?? {}) as Partial<BackupRecord>;
  return (doubt?.kind ?? '') + (lastDrill?.result === 'failed' ? ` drill ${lastDrill.atMs}` : '');
}

export function mayChangeFingerprint(change: AppliedChange): boolean {
  const { table, before, after } = change;
  if (table === backupRecords.name) return alarmOf(before) !== alarmOf(after);
  if (change.table === 'tasks') return change.after !== undefined && isFinishedJob(change.after);
  if (specTables.some((name) => name === table))
    return !before || !after || specVersionOf(before) !== specVersionOf(after);
  return table === 'clusters' || holdsSettings(table);
}

/** The fingerprint is stored with each backup, so that a new leader can tell whether the backup is outdated. */
export function fingerprintOf(view: ClusterView): string {
  const { spec, joinTokens, unlockKey } = view.cluster ?? {};
  const parts = [JSON.stringify([spec, joinTokens, unlockKey])];
  for (const table of specTables)
    for (const object of view[table].all()) parts.push(`${object.id} ${specVersionOf(object)}`);
  for (const table of view.tableNames().filter(holdsSettings))
    for (const { id, version } of view.table(table).all()) parts.push(`${id} ${version}`);
  for (const task of view.tasks.all()) if (isFinishedJob(task)) parts.push(task.id);
  for (const record of backupRecords.rows(view).all())
    if (alarmOf(record)) parts.push(`${record.id} ${alarmOf(record)}`);
  return createHash('sha256').update(parts.sort().join()).digest('hex');
}

/** `changedAtMs` is the time of the first change that the last backup may lack. */
export function dueAtMs(
  state: Omit<StateBackup, 'version' | 'createdAtMs' | 'updatedAtMs'>,
  changedAtMs = Infinity,
  nowMs = Infinity,
): number {
  const { requested, answered, last, failure, isRestoring } = state;
  if (isRestoring) return Infinity;
  if (answered < requested) return 0;
  // A time in the future comes from a clock that was ahead, and must not postpone backups.
  if (((failure ?? last)?.atMs ?? 0) > nowMs + pauseMs) return 0;
  if (failure !== undefined) return failure.atMs + retryMs;
  if (last === undefined) return 0;
  return Math.min(last.atMs + dayMs, Math.max(changedAtMs + settleMs, last.atMs + pauseMs));
}

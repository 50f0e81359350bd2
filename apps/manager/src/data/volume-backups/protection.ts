/**
 * Determines whether a volume could be restored from the target. The status, the metrics and retention all use this.
 * Pure.
 */
import { latestOf, type BackupRecord } from '#libs/orchestrator';
import { isFuture } from './doubts.js';

/** The most serious first. */
export const faults = [
  'no-target',
  'replaced',
  'collapsed',
  'vanished',
  'damaged',
  'failed',
  'unknown',
  'future',
  'missing',
  'late',
  'drill-failed',
] as const;

export type Fault = (typeof faults)[number];

/** `pending`: the first backup is due or running. `unscheduled`: no service asks for backups. `read-only`: the cluster makes none. */
export const protections = ['protected', 'pending', 'unscheduled', 'read-only', ...faults] as const;

export type Protection = (typeof protections)[number];

export interface Evidence {
  hasTarget: boolean;
  record: Readonly<Omit<BackupRecord, 'id'>> | undefined;
  /** When a missing first backup, and an overdue next backup, become faults. */
  missingAtMs: number;
  lateAtMs: number;
  hasDrills: boolean;
  /** The last check of the repository found damage. */
  isDamaged?: boolean;
  nowMs: number;
}

export function faultsOf({
  hasTarget,
  record,
  missingAtMs,
  lateAtMs,
  hasDrills,
  isDamaged = false,
  nowMs,
}: Evidence): Fault[] {
  const { doubt, failure, listing, lastBackup, lastDrill } = record ?? {};
  const hasBackup = lastBackup !== undefined && latestOf(record) !== undefined;
  const holds: Record<Fault, boolean> = {
    'no-target': !hasTarget,
    replaced: doubt?.kind === 'replaced',
    collapsed: doubt?.kind === 'collapsed',
    vanished: doubt?.kind === 'vanished',
    damaged: isDamaged,
    failed: failure !== undefined,
    unknown: listing?.error !== undefined,
    // Backups of format 5 are ordered by their times, so one from the future is restored instead of newer ones.
    future:
      lastBackup !== undefined && isFuture(Math.max(lastBackup.atMs, latestOf(record)?.atMs ?? 0), nowMs),
    missing: !hasBackup && nowMs > missingAtMs,
    late: hasBackup && nowMs > lateAtMs,
    'drill-failed': hasDrills && lastDrill?.result === 'failed',
  };
  return faults.filter((fault) => holds[fault]);
}

/**
 * True if the fault must prevent the removal of old backups. The listed faults do not, because removal follows only a
 * successful new backup, which clears them. The node keeps all backups if damage remains.
 */
export function stopsRetention(fault: Fault): boolean {
  return !['damaged', 'failed', 'missing', 'late'].includes(fault);
}

/** How well each volume is protected, for the API, the findings and the metrics. Pure. */
import { serviceLabels, settingsOf, type ClusterView, type Service } from '#libs/model';
import {
  areFailedDrillsOff,
  backupRecords,
  dataNodesOf,
  nextTime,
  servicesMounting,
  volumeHomes,
  type BackupRecord,
} from '#libs/orchestrator';
import { whyReadOnly } from '#libs/restic';
import { repositoryNameOf, repositoryRecordOf } from '../backup/repository-records.js';
import { targetOf } from '../backup/target-table.js';
import { volumeSetsOf } from './backup-sources.js';
import { firstBackupAtMs, unprotectedSinceMs } from './first-backup.js';
import { faults, faultsOf, type Evidence, type Fault, type Protection } from './protection.js';
import { nextBackupAtMs, schedulesOf } from './schedule.js';
import { activeOperationsOn, backupSchedules, recordOf, type BackupSchedule } from './tables.js';

/**
 * A backup is late once it is overdue by one interval (clamped to these limits) plus twice the duration of the last
 * backup.
 */
const graceMs = { min: 60_000, max: 3_600_000 };

export interface BackupState {
  volume: string;
  record?: Readonly<BackupRecord>;
  /** If several services back up the volume, the schedule that is due next. */
  schedule?: { service: string; expression: string; nextAtMs: number };
  /** A service that had a schedule, and has lost the label. */
  dropped?: { service: string; expression: string };
  /** The most serious first. Empty for a volume without a schedule. */
  faults: Fault[];
  /** True if the current data has no backup yet. */
  isPending: boolean;
  /** The cluster writes nothing to its target. */
  isReadOnly?: true;
}

export function protectionOf({
  schedule,
  faults: [fault],
  isPending,
  isReadOnly,
  record,
}: BackupState): Protection {
  if (schedule === undefined) return record?.doubt?.kind ?? 'unscheduled';
  if (isReadOnly) return record?.doubt?.kind ?? 'read-only';
  return fault ?? (isPending || record?.lastBackup === undefined ? 'pending' : 'protected');
}

/**
 * The volumes that have or had a schedule, those with a recorded backup, failure, drill or doubt, and the pinned volumes of
 * existing services.
 */
export function backupStates(view: ClusterView, nowMs: number): BackupState[] {
  const states = new Map<string, BackupState>();
  const add = (volume: string): BackupState => {
    if (!states.has(volume))
      states.set(volume, { volume, record: recordOf(view, volume), faults: [], isPending: false });
    return states.get(volume)!;
  };
  for (const { id } of backupRecords.rows(view).all()) {
    const { lastBackup, failure, lastDrill, doubt } = recordOf(view, id) ?? {};
    if (lastBackup ?? failure ?? lastDrill ?? doubt) add(id);
  }
  for (const { id, isShared } of volumeHomes.rows(view).all())
    if (!isShared && servicesMounting(view, id).length > 0) add(id);
  for (const row of backupSchedules.rows(view).all()) {
    const service = view.services.get(row.id);
    if (service === undefined) continue;
    if (!serviceLabels.backup.schedule.isSetOn(service.spec))
      for (const state of volumeSetsOf(view, service).flat().map(add))
        state.dropped = { service: service.spec.Name, expression: row.expression };
    if (settingsOf(service.spec).backup.schedule === undefined) continue;
    const nextAtMs = whyReadOnly(view) ? Infinity : nextBackupAtMs(view, service, row, nowMs);
    for (const state of volumeSetsOf(view, service).flat().map(add)) {
      if (nextAtMs <= (state.schedule?.nextAtMs ?? Infinity))
        state.schedule = { service: service.spec.Name, expression: row.expression, nextAtMs };
      if (whyReadOnly(view) !== undefined) {
        state.isReadOnly = true;
        continue;
      }
      const found = [...state.faults, ...faultsOf(evidenceOf(view, service, row, state.volume, nowMs))];
      state.faults = faults.filter((fault) => found.includes(fault));
      state.isPending ||= unprotectedSinceMs(view, state.volume, row, nowMs) !== undefined;
    }
  }
  return [...states.values()].sort((a, b) => (a.volume < b.volume ? -1 : 1));
}

function evidenceOf(
  view: ClusterView,
  service: Readonly<Service>,
  row: Readonly<BackupSchedule>,
  volume: string,
  nowMs: number,
): Evidence {
  const record = recordOf(view, volume);
  const sinceMs = unprotectedSinceMs(view, volume, row, nowMs) ?? Infinity;
  const dueAtMs = row.backupAtMs > sinceMs ? sinceMs : firstBackupAtMs(view, service, [volume], row, nowMs);
  const isUnderWay = activeOperationsOn(view, [volume]).some(({ kind }) => kind === 'backup');
  return {
    hasTarget: targetOf(view) !== undefined,
    record,
    missingAtMs: dueAtMs + (isUnderWay ? graceMs.max : graceMs.min),
    lateAtMs: dataNodesOf(view, volume).length > 0 ? lateAtMs(service, row, record) : Infinity,
    hasDrills:
      settingsOf(service.spec).backup.drill !== undefined && !areFailedDrillsOff(view, volume, record),
    isDamaged: repositoryRecordOf(view, repositoryNameOf(volume))?.damage !== undefined,
    nowMs,
  };
}

function lateAtMs(
  { spec }: Readonly<Service>,
  { sinceMs }: Readonly<BackupSchedule>,
  record: BackupState['record'],
): number {
  const { schedule } = schedulesOf(spec);
  if (schedule === undefined) return sinceMs;
  const { atMs = 0, durationMs = 0 } = record?.lastBackup ?? {};
  const dueAtMs = nextTime(schedule, Math.max(sinceMs, atMs));
  const intervalMs = nextTime(schedule, dueAtMs) - dueAtMs;
  return dueAtMs + Math.min(Math.max(intervalMs, graceMs.min), graceMs.max) + 2 * durationMs;
}

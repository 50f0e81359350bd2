/** How well each volume is protected, for the API, the findings and the metrics. Pure. */
import { serviceLabels, settingsOf, type ClusterView, type Service } from '#libs/model';
import { nextTime, servicesMounting, volumeHomes } from '#libs/orchestrator';
import { dataNodesOf, volumeSetsOf } from './backup-sources.js';
import { nextBackupAtMs, schedulesOf } from './schedule.js';
import {
  backupRecords,
  backupSchedules,
  recordOf,
  type BackupRecord,
  type BackupSchedule,
} from './tables.js';

/** A backup is late one interval after its time, within these limits, plus twice the time that the last one took. */
const graceMs = { min: 60_000, max: 3_600_000 };

export interface BackupState {
  volume: string;
  record?: Readonly<BackupRecord>;
  /** Of several services that back the volume up, the one that does so next. */
  schedule?: { service: string; expression: string; nextAtMs: number };
  /** A service that had a schedule, and has lost the label. */
  dropped?: { service: string; expression: string };
  isLate: boolean;
}

/** The volumes that have a schedule or a record, and the pinned volumes of existing services. */
export function backupStates(view: ClusterView, nowMs: number): BackupState[] {
  const states = new Map<string, BackupState>();
  const add = (volume: string): BackupState => {
    if (!states.has(volume)) states.set(volume, { volume, record: recordOf(view, volume), isLate: false });
    return states.get(volume)!;
  };
  for (const { id } of backupRecords.rows(view).all()) if (recordOf(view, id)) add(id);
  for (const { id, isShared } of volumeHomes.rows(view).all())
    if (!isShared && servicesMounting(view, id).length > 0) add(id);
  for (const row of backupSchedules.rows(view).all()) {
    const service = view.services.get(row.id);
    if (service === undefined) continue;
    if (!serviceLabels.backup.schedule.isSetOn(service.spec))
      for (const state of volumeSetsOf(view, service).flat().map(add))
        state.dropped = { service: service.spec.Name, expression: row.expression };
    if (settingsOf(service.spec).backup.schedule === undefined) continue;
    const nextAtMs = nextBackupAtMs(view, service, row);
    for (const state of volumeSetsOf(view, service).flat().map(add)) {
      if (nextAtMs <= (state.schedule?.nextAtMs ?? Infinity))
        state.schedule = { service: service.spec.Name, expression: row.expression, nextAtMs };
      state.isLate ||= nowMs > lateAtMs(service, row, state) && dataNodesOf(view, state.volume).length > 0;
    }
  }
  return [...states.values()].sort((a, b) => (a.volume < b.volume ? -1 : 1));
}

function lateAtMs(
  { spec }: Readonly<Service>,
  { sinceMs }: Readonly<BackupSchedule>,
  { record }: BackupState,
): number {
  const { schedule } = schedulesOf(spec);
  if (schedule === undefined) return sinceMs;
  const { atMs = 0, durationMs = 0 } = record?.lastBackup ?? {};
  const dueAtMs = nextTime(schedule, Math.max(sinceMs, atMs));
  const intervalMs = nextTime(schedule, dueAtMs) - dueAtMs;
  return dueAtMs + Math.min(Math.max(intervalMs, graceMs.min), graceMs.max) + 2 * durationMs;
}

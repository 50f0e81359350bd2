/** Stores the result of a drill in the records of its volumes. Pure. */
import { settingsOf, type Change, type ClusterView, type DrillResult } from '#libs/model';
import {
  latestOf,
  lossOf,
  openFailuresIn,
  servicesMounting,
  withDrill,
  type PastDrill,
} from '#libs/orchestrator';
import { volumeSetsOf } from './backup-sources.js';
import type { Outcome } from './operation-rules.js';
import { changeRecord, recordOf, type BackupOperation } from './tables.js';

/** The services whose scheduled drills test the volume. */
export function drillServicesOf(view: ClusterView, volume: string): string[] {
  return servicesMounting(view, volume).flatMap((service) => {
    const { schedule, drill } = settingsOf(service.spec).backup;
    const hasDrills = schedule !== undefined && drill !== undefined;
    return hasDrills && volumeSetsOf(view, service).flat().includes(volume) ? service.spec.Name : [];
  });
}

/** The services that failed their last drill of the volume, and still have drills of it. */
export function failingServicesOf(view: ClusterView, volume: string): string[] {
  const { lastDrill, drills } = recordOf(view, volume) ?? {};
  if (lastDrill?.result !== 'failed') return [];
  const failed = openFailuresIn(drills).map(({ service }) => service);
  return drillServicesOf(view, volume).filter((name) => failed.includes(name));
}

export function planDrillResult(
  view: ClusterView,
  { volumes, service = '' }: Readonly<BackupOperation>,
  { error, errorCode, isBadBackup, drill: passed }: Outcome,
  { target, nowMs }: { target: string; nowMs: number },
): Change[] {
  const drill: DrillResult = passed ?? { result: 'failed', detail: error };
  // Other errors, such as a target that does not answer, say nothing about the backup.
  const isAboutBackup =
    error === undefined ? !drill.wasOnlyRead : errorCode === 'data-damaged' || isBadBackup;
  return volumes.flatMap((id) => {
    const record = recordOf(view, id);
    const latest = latestOf(record);
    // A mistyped name, or a drill before the first backup, must not leave a problem behind.
    if (error !== undefined && (record?.lastBackup ?? latest) === undefined) return [];
    // A pass does not count while data loss is suspected, because a database is healthy on an emptied volume too.
    const isConclusive = isAboutBackup && (error !== undefined || lossOf(record) === undefined);
    const failing = failingServicesOf(view, id);
    const isOpen = (each: PastDrill): boolean => failing.includes(each.service);
    // Keep an open failure if the files were only read, because that does not show that a service starts on them.
    const conclusive = record?.drills?.filter(({ backupAtMs }) => backupAtMs !== undefined);
    if (drill.wasOnlyRead && openFailuresIn(conclusive).some(isOpen)) return [];
    const drills = withDrill(record?.drills, {
      ...(isConclusive && latest && { backupAtMs: latest.atMs }),
      service,
      result: drill.result,
      ...(error !== undefined && { error: error.split('\n')[0] }),
    });
    // A failure ends only when the same service passes.
    const open = error === undefined ? openFailuresIn(drills).findLast(isOpen) : undefined;
    if (open === undefined)
      return changeRecord(view, { id, target, drills, lastDrill: { ...drill, atMs: nowMs } });
    const before = record!.lastDrill!;
    // The stored reason may be that of the service that has now passed.
    const detail = failing.includes(service)
      ? (open.error ?? `${open.service} failed on the restored files`)
      : before.detail;
    return changeRecord(view, { id, target, drills, lastDrill: { ...before, detail } });
  });
}

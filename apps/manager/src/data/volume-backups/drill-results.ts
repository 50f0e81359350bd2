/** Stores the result of a drill in the records of its volumes. Pure. */
import { settingsOf, type Change, type ClusterView, type DrillResult } from '#libs/model';
import {
  drillHistoryOf,
  drillReasonOf,
  latestOf,
  lossOf,
  openFailuresIn,
  servicesMounting,
  withHistory,
} from '#libs/orchestrator';
import type { Outcome } from './operation-rules.js';
import { changeRecord, recordOf, type BackupOperation } from './tables.js';

/** Other errors, such as a target that does not answer, say nothing about the backup. */
const faultOfBackup = / on the restored files\b|the backup of volume \S+ does not contain /;

/** The services that failed their last drill of the volume, and still have drills of it. */
export function failingServicesOf(view: ClusterView, volume: string): string[] {
  const { lastDrill } = recordOf(view, volume) ?? {};
  if (lastDrill?.result !== 'failed') return [];
  const failed = openFailuresIn(drillHistoryOf(lastDrill)).map(({ service }) => service);
  return servicesMounting(view, volume).flatMap(({ spec }) => {
    const { schedule, drill } = settingsOf(spec).backup;
    return failed.includes(spec.Name) && schedule !== undefined && drill !== undefined ? spec.Name : [];
  });
}

export function planDrillResult(
  view: ClusterView,
  { volumes, service = '' }: Readonly<BackupOperation>,
  { error, errorCode, drill: passed }: Outcome,
  { target, nowMs }: { target: string; nowMs: number },
): Change[] {
  const drill: DrillResult = passed ?? { result: 'failed', detail: error };
  const isAboutBackup =
    error === undefined ? !drill.wasOnlyRead : errorCode === 'data-damaged' || faultOfBackup.test(error);
  return volumes.flatMap((id) => {
    const record = recordOf(view, id);
    const latest = latestOf(record);
    // A mistyped name, or a drill before the first backup, must not leave a problem behind.
    if (error !== undefined && (record?.lastBackup ?? latest) === undefined) return [];
    // A database is healthy on an emptied volume too, so that must not count as a backup that passed.
    const isConclusive = isAboutBackup && (error !== undefined || lossOf(record) === undefined);
    const tested = isConclusive ? latest && { atMs: latest.atMs, service, result: drill.result } : undefined;
    // A failure ends only when the same service passes, and not when another one does or the files are merely read.
    const failing = failingServicesOf(view, id);
    const others = failing.filter((name) => name !== service);
    if (failing.length > 0 && (drill.wasOnlyRead || (others.length > 0 && tested === undefined))) return [];
    const own = { ...drill, atMs: nowMs };
    const before = record?.lastDrill;
    if (error !== undefined || others.length === 0)
      return changeRecord(view, { id, target, lastDrill: withHistory(own, before, tested) });
    // The stored reason may be that of the service that has now passed.
    const detail = failing.includes(service)
      ? `${others.join(', ')} failed on the restored files`
      : drillReasonOf(before!);
    const lastDrill = withHistory({ ...before!, detail }, before, tested);
    return changeRecord(view, { id, target, lastDrill });
  });
}

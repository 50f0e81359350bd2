/** Stores the result of a drill in the records of its volumes. Pure. */
import { settingsOf, type Change, type ClusterView, type DrillResult } from '#libs/model';
import { drillHistoryOf, latestOf, lossOf, servicesMounting, withHistory } from '#libs/orchestrator';
import type { Outcome } from './operation-rules.js';
import { changeRecord, recordOf, type BackupOperation } from './tables.js';

/** Other errors, such as a target that does not answer, say nothing about the backup. */
const faultOfBackup = / on the restored files\b|the backup of volume \S+ does not contain /;

/** The service that failed the volume's last drill, if that service still has drills of the volume. */
export function failingServiceOf(view: ClusterView, volume: string): string | undefined {
  const { lastDrill } = recordOf(view, volume) ?? {};
  const last = drillHistoryOf(lastDrill).at(-1);
  if (lastDrill?.result !== 'failed' || last?.result !== 'failed') return undefined;
  return servicesMounting(view, volume).find(({ spec }) => {
    const { schedule, drill } = settingsOf(spec).backup;
    return spec.Name === last.service && schedule !== undefined && drill !== undefined;
  })?.spec.Name;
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
    // A failure ends only when the same service passes, and not when another one does or the files are merely read.
    const failing = failingServiceOf(view, id);
    if (failing !== undefined && (failing !== service || drill.wasOnlyRead)) return [];
    // A database is healthy on an emptied volume too, so that must not count as a backup that passed.
    const isConclusive = isAboutBackup && (error !== undefined || lossOf(record) === undefined);
    const tested = isConclusive ? latest && { atMs: latest.atMs, service } : undefined;
    const lastDrill = withHistory({ ...drill, atMs: nowMs }, record?.lastDrill, tested);
    return changeRecord(view, { id, target, lastDrill });
  });
}

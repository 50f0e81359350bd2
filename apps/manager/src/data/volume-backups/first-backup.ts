/** Schedules the first backup of a volume's current data at once, instead of at the next scheduled time. Pure. */
import { isWanted, compareTaskStates, type ClusterView, type Service } from '#libs/model';
import { dataNodesOf, isLostVolume, latestOf, locationsOfVolume, scheduledKindOf } from '#libs/orchestrator';
import { targetOf } from '../backup/target-table.js';
import { otherBackersOf } from './connected-volumes.js';
import { isFuture } from './doubts.js';
import { recordOf, type BackupSchedule } from './tables.js';

/** A database needs a moment before it has created its files, or can answer a dump command. */
const settleMs = 10_000;
/** The longest wait for the service to start, because a service that never starts still has data to back up. */
const startWaitMs = 300_000;
const retryMs = { min: 60_000, max: 3_600_000 };

/**
 * Returns when the volume was first used. The time is reset when the volume is removed or forgotten, and then used
 * again.
 */
export function firstUsedAtMs(view: ClusterView, volume: string): number {
  const created = locationsOfVolume(view, volume).map(({ createdAtMs }) => createdAtMs);
  return created.length > 0 ? Math.min(...created) : 0;
}

/**
 * Whether another service has left a dump as the volume's last backup although this one backs up files, or the reverse.
 * A restore would then not bring back what this service asks for. This is false while the other service still makes
 * such backups, because the two would otherwise make each other due without end.
 */
export function hasOtherKind(view: ClusterView, volume: string, service: Readonly<Service>): boolean {
  const { spec, previousSpec, updatedAtMs } = service;
  const { kind, atMs = 0 } = recordOf(view, volume)?.lastBackup ?? {};
  if (kind === undefined || kind === (scheduledKindOf(spec) ?? kind)) return false;
  // The service's own backup from before it changed its kind still has its data.
  if (previousSpec !== undefined && scheduledKindOf(previousSpec) === kind && atMs < updatedAtMs)
    return false;
  // A backup that has failed since is repeated anyway.
  if (recordOf(view, volume)?.failure !== undefined) return false;
  return !otherBackersOf(view, volume, spec.Name).some(({ isDump }) => isDump === (kind === 'command'));
}

/** Returns the time since which the volume's data has lacked a backup. Undefined if it has one, or has no data. */
export function unprotectedSinceMs(
  view: ClusterView,
  volume: string,
  { id, sinceMs }: Readonly<BackupSchedule>,
  nowMs: number,
): number | undefined {
  if (dataNodesOf(view, volume).length === 0 || isLostVolume(view, volume)) return undefined;
  const record = recordOf(view, volume);
  const madeAtMs = record?.lastBackup?.atMs;
  // Restoring an older backup calls for a new one. Otherwise recovering from a total loss would bring back the data
  // that the user has just replaced.
  const { atMs: restoredAtMs = 0, isOfLatest } = record?.lastRestore ?? {};
  const service = view.services.get(id);
  const isOtherKind = service !== undefined && hasOtherKind(view, volume, service);
  const times = [
    Math.max(firstUsedAtMs(view, volume), isOfLatest ? 0 : restoredAtMs, record?.replacedAtMs ?? 0),
    sinceMs,
    targetOf(view)?.updatedAtMs ?? 0,
    ...(isOtherKind ? [madeAtMs, service.updatedAtMs] : []),
  ];
  // A time in the future comes from a clock that has been set back since.
  const [usedSinceMs = 0, ...changedAtMs] = times.map((atMs = 0) => (atMs > nowMs ? 0 : atMs));
  const isProtected =
    !isOtherKind &&
    madeAtMs !== undefined &&
    madeAtMs >= usedSinceMs &&
    !isFuture(madeAtMs, nowMs) &&
    !(record?.doubt !== undefined && (latestOf(record)?.atMs ?? 0) < madeAtMs);
  return isProtected ? undefined : Math.max(usedSinceMs, ...changedAtMs);
}

/** Infinity if all of the volumes have a backup. Attempts are repeated at growing intervals. */
export function firstBackupAtMs(
  view: ClusterView,
  service: Readonly<Service>,
  volumes: readonly string[],
  row: Readonly<BackupSchedule>,
  nowMs: number,
): number {
  const times = volumes.flatMap((name) => unprotectedSinceMs(view, name, row, nowMs) ?? []);
  if (times.length === 0) return Infinity;
  const sinceMs = Math.max(...times);
  if (row.backupAtMs > sinceMs) {
    const waitMs = 3 * (row.backupAtMs - sinceMs);
    return row.backupAtMs + Math.min(Math.max(waitMs, retryMs.min), retryMs.max);
  }
  const settledAtMs = view
    .tasksOfService(service.id)
    .filter(isWanted)
    .map(({ status }) =>
      compareTaskStates(status.state, 'running') < 0 ? Infinity : status.atMs + settleMs,
    );
  return Math.min(Math.max(sinceMs + 1_000, ...settledAtMs), sinceMs + startWaitMs);
}

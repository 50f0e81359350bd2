/**
 * Decides when backups and drills are due. Runs that were missed while there was no leader are merged into one. Pure.
 */
import {
  describeError,
  memoized,
  serviceLabels,
  settingsOf,
  type Change,
  type ClusterView,
  type EnxameError,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import {
  dataNodesOf,
  isLostVolume,
  nextTime,
  parseSchedule,
  resolveNode,
  type CronSchedule,
} from '#libs/orchestrator';
import { whyReadOnly } from '#libs/restic';
import { targetOf } from '../backup/target-table.js';
import { volumeSetsOf, whyUnusable } from './backup-sources.js';
import { servicesOf, withConnected } from './connected-volumes.js';
import { firstBackupAtMs } from './first-backup.js';
import {
  activeOperationsOn,
  backupOperations,
  backupSchedules,
  recordOf,
  type BackupSchedule,
} from './tables.js';

/**
 * A failed backup may have paused the service for the longest allowed time, so it is retried only after this long,
 * unless the schedule or a missing first backup calls for one sooner.
 */
const retryMs = 3_600_000;
/**
 * The clock counts as set back only if a stored time is more than this far ahead, because a new leader's clock may lag
 * slightly.
 */
const setBackMsMin = 5_000;

interface Schedules {
  schedule?: CronSchedule;
  drill?: CronSchedule;
  errors: EnxameError[];
}

export const schedulesOf = memoized((spec: ServiceSpec): Schedules => {
  const schedules: Schedules = { errors: [] };
  for (const key of ['schedule', 'drill'] as const) {
    const text = settingsOf(spec).backup[key];
    try {
      if (text !== undefined) schedules[key] = parseSchedule(text);
    } catch (error) {
      schedules.errors.push(serviceLabels.backup[key].invalid(spec, describeError(error)));
    }
  }
  return schedules;
});

/** Infinity for an invalid schedule, which a service may have from before format 5. */
export function nextBackupAtMs(
  view: ClusterView,
  service: Readonly<Service>,
  row: Readonly<BackupSchedule>,
  nowMs: number,
): number {
  const { schedule } = schedulesOf(service.spec);
  if (schedule === undefined) return Infinity;
  const volumes = volumeSetsOf(view, service).flat();
  return Math.min(
    nextTime(schedule, row.backupAtMs),
    volumes.some((name) => recordOf(view, name)?.failure) ? row.backupAtMs + retryMs : Infinity,
    firstBackupAtMs(view, service, volumes, row, nowMs),
  );
}

/** Call it again after its changes are stored, and at `wakeAtMs`. */
export function planSchedule(
  view: ClusterView,
  id: string,
  { nowMs, newId }: { nowMs: number; newId(): string },
): { changes: Change[]; wakeAtMs?: number } {
  const service = view.services.get(id);
  const row = backupSchedules.rows(view).get(id);
  const expression = service && settingsOf(service.spec).backup.schedule;
  // A deployment or a rollback can drop the label unnoticed. The row stays, so that the status reports it.
  if (service !== undefined && !serviceLabels.backup.schedule.isSetOn(service.spec)) return { changes: [] };
  if (service === undefined || expression === undefined)
    return { changes: row === undefined ? [] : [backupSchedules.delete(id)] };
  const start = { expression, sinceMs: nowMs, backupAtMs: nowMs };
  if (row === undefined) return { changes: [backupSchedules.put({ id, ...start, drillAtMs: nowMs })] };
  if (row.expression !== expression) return { changes: [backupSchedules.patch(row, start)] };
  // Reset the times if the clock was set back. Otherwise the next runs would wait until it has caught up.
  if (Math.max(row.sinceMs, row.backupAtMs, row.drillAtMs) > nowMs + setBackMsMin)
    return { changes: [backupSchedules.patch(row, { ...start, drillAtMs: Math.min(row.drillAtMs, nowMs) })] };
  if (targetOf(view) === undefined || whyReadOnly(view) !== undefined) return { changes: [] };

  const sets = setsWithData(view, service);
  const { Name: name } = service.spec;
  const request = (kind: 'backup' | 'drill', volumes: string[], askers = [name]): Change[] =>
    activeOperationsOn(view, volumes).some(
      (other) =>
        other.kind === kind && askers.includes(other.service ?? '') && isCovered(volumes, [other.volumes]),
    )
      ? []
      : [
          backupOperations.put({
            id: newId(),
            kind,
            volumes,
            service: name,
            isManual: false,
            state: 'waiting',
          }),
        ];
  const backupAtMs = nextBackupAtMs(view, service, row, nowMs);
  if (backupAtMs <= nowMs) {
    const joined = joinedSets(view, name, sets);
    const peers = peersOf(view, service, joined);
    const askers = [name, ...peers.map(({ spec }) => spec.Name)];
    const rows = [row, ...peers.flatMap((peer) => backupSchedules.rows(view).get(peer.id) ?? [])];
    return {
      changes: [
        ...rows.map((each) => backupSchedules.patch(each, { backupAtMs: nowMs })),
        ...joined.flatMap((set) => request('backup', set, askers)),
      ],
    };
  }
  const { drill } = schedulesOf(service.spec);
  // A drill waits for the volume's own node. Any other node would receive the volume's key and the service's secrets
  // without the user's request.
  const canDrill = (volume: string): boolean =>
    recordOf(view, volume)?.lastBackup !== undefined &&
    dataNodesOf(view, volume).every((node) => whyUnusable(resolveNode(view, node)) === undefined);
  const saved = sets.filter((set) => set.every(canDrill));
  const drillAtMs = drill === undefined || saved.length === 0 ? Infinity : nextTime(drill, row.drillAtMs);
  if (drillAtMs <= nowMs)
    return {
      changes: [
        backupSchedules.patch(row, { drillAtMs: nowMs }),
        ...saved.flatMap((set) => request('drill', set)),
      ],
    };
  return { changes: [], wakeAtMs: Math.min(backupAtMs, drillAtMs) };
}

function setsWithData(view: ClusterView, service: Readonly<Service>): string[][] {
  return volumeSetsOf(view, service).filter((set) =>
    set.every((name) => dataNodesOf(view, name).length > 0 && !isLostVolume(view, name)),
  );
}

/** Replicas that share a volume are connected too, so several of a service's sets may become one. */
function joinedSets(view: ClusterView, service: string, sets: readonly string[][]): string[][] {
  const joined: string[][] = [];
  for (const volumes of sets)
    if (!isCovered(volumes, joined)) joined.push(withConnected(view, { volumes, service }).volumes);
  return joined;
}

const isCovered = (set: readonly string[], joined: readonly string[][]): boolean =>
  joined.some((volumes) => set.every((name) => volumes.includes(name)));

/** The other services that have the same schedule and need no backup besides these. */
function peersOf(
  view: ClusterView,
  own: Readonly<Service>,
  joined: readonly string[][],
): Readonly<Service>[] {
  const scheduleOf = ({ spec }: Readonly<Service>): string | undefined => settingsOf(spec).backup.schedule;
  return servicesOf(view, { volumes: joined.flat(), service: own.spec.Name }).filter(
    (other) =>
      other.id !== own.id &&
      scheduleOf(other) === scheduleOf(own) &&
      setsWithData(view, other).every((set) => isCovered(set, joined)),
  );
}

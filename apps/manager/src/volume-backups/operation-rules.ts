/** Which operations may start, and what is stored when one starts and ends. Pure. */
import type { Change, ClusterView } from '#libs/model';
import { isLostVolume, lostVolumes, operationOn } from '#libs/orchestrator';
import { dataNodesOf } from './backup-sources.js';
import {
  activeOperations,
  backupOperations,
  changeRecord,
  recordOf,
  type BackupOperation,
} from './tables.js';

/** Each needs memory and a copy of its volumes. Two, so that one long upload does not hold up the node's other backups. */
const operationsPerNodeMax = 2;
/** Pruning reads the repository's whole index, and rewrites data. */
const pruneEveryMs = 86_400_000;

type Operation = Readonly<BackupOperation>;

export type Outcome = Pick<BackupOperation, 'error' | 'backups' | 'drill' | 'replacedVolumes'>;

export interface Attempt {
  /** The target's address when the attempt started. */
  target: string;
  startedAtMs: number;
}

/** A repository has one operation at a time, in the order of the requests. That is what makes it safe to remove restic's locks. */
export function startable(view: ClusterView, running: readonly Operation[]): Operation[] {
  const nodeOf = ({ volumes }: Operation): string | undefined => dataNodesOf(view, volumes[0]!)[0]?.id;
  const taken = new Set(running.flatMap(({ volumes }) => volumes));
  const busyNodes = running.map(nodeOf);
  return activeOperations(view).filter((operation) => {
    const isFree = operation.volumes.every((name) => !taken.has(name));
    for (const name of operation.volumes) taken.add(name);
    const touched = operation.restore?.backups.map(({ into }) => into) ?? operation.volumes;
    if (!isFree || touched.some((name) => operationOn(view, name) !== undefined)) return false;
    const node = nodeOf(operation);
    if (operation.kind !== 'restore' && busyNodes.filter((id) => id === node).length >= operationsPerNodeMax)
      return false;
    busyNodes.push(node);
    return true;
  });
}

export function isPruneDue(view: ClusterView, volume: string, atMs: number): boolean {
  const { lastBackup, prunedAtMs = 0 } = recordOf(view, volume) ?? {};
  return lastBackup !== undefined && atMs - prunedAtMs >= pruneEveryMs;
}

export function planStart(view: ClusterView, operation: Operation): Change[] {
  return [
    backupOperations.patch(operation, { state: 'running' }),
    ...operation.volumes.flatMap((id) => {
      const record = recordOf(view, id);
      return record?.isUnlocked
        ? changeRecord(view, { id, target: record.target, isUnlocked: undefined })
        : [];
    }),
  ];
}

/** Volumes are swapped in one by one. Each counts as lost until its turn, so that no failure lets a task start on old and new data. */
export function planSwap(view: ClusterView, operation: Operation): Change[] {
  const backups = operation.restore?.backups ?? [];
  return [
    backupOperations.patch(operation, { state: 'swapping' }),
    ...(backups.length > 1 ? backups : []).map(({ into: id, at }) => {
      const row = lostVolumes.rows(view).get(id);
      const backupAt = wholeSeconds(at);
      return row === undefined ? lostVolumes.put({ id, backupAt }) : lostVolumes.patch(row, { backupAt });
    }),
  ];
}

/** Takes back the marks of `planSwap`, for a restore that has replaced nothing. `before` is the view without them. */
export function planUnswapped(view: ClusterView, before: ClusterView, volumes: readonly string[]): Change[] {
  return volumes.flatMap((id) => {
    const [row, earlier] = [view, before].map((each) => lostVolumes.rows(each).get(id));
    if (row === undefined) return [];
    return earlier ? lostVolumes.patch(row, { backupAt: earlier.backupAt }) : lostVolumes.delete(id);
  });
}

const wholeSeconds = (at: string): string => at.replace(/\.\d+/, '');

/** Continues the error of a restore that left some of its volumes waiting. */
export function howToFinish(view: ClusterView, { restore }: Operation): string {
  const left = restore?.backups.filter(({ into }) => isLostVolume(view, into)) ?? [];
  if (restore === undefined || restore.backups.length === 1 || left.length === 0) return '';
  const at = left
    .map((backup) => wholeSeconds(backup.at))
    .sort()
    .at(-1)!;
  return `. No task starts until the restore is finished: enxame volume restore ${left.map(({ into }) => into).join(' ')} --at ${at} --node ${restore.node.hostname}`;
}

export function planEnd(
  view: ClusterView,
  operation: Operation,
  outcome: Outcome,
  { target, startedAtMs, nowMs }: Attempt & { nowMs: number },
): Change[] {
  const { error, backups = [], drill = { result: 'failed', detail: error } } = outcome;
  const changes = [
    // Nobody waits for the result of a scheduled operation.
    operation.isManual
      ? backupOperations.patch(operation, {
          ...outcome,
          state: error === undefined ? 'done' : 'failed',
          endedAtMs: nowMs,
        })
      : backupOperations.delete(operation.id, operation.version),
  ];
  for (const id of operation.volumes) {
    // A mistyped name, or a drill before the first backup, must not leave a problem behind.
    const record = recordOf(view, id);
    if (operation.kind === 'drill' && (error === undefined || record?.lastBackup))
      changes.push(changeRecord(view, { id, target, lastDrill: { ...drill, atMs: nowMs } }));
    if (operation.kind === 'backup' && error !== undefined && (record ?? operation.service))
      changes.push(changeRecord(view, { id, target, failure: { atMs: nowMs, error } }));
  }
  for (const { volume: id, backup, cleanupError } of backups) {
    const isPruned = isPruneDue(view, id, startedAtMs) || recordOf(view, id)?.lastBackup === undefined;
    changes.push(
      changeRecord(view, {
        id,
        target,
        lastBackup: { ...backup, durationMs: nowMs - startedAtMs },
        failure: undefined,
        cleanupError,
        ...(cleanupError === undefined && { isUnlocked: true, ...(isPruned && { prunedAtMs: startedAtMs }) }),
      }),
    );
  }
  return changes;
}

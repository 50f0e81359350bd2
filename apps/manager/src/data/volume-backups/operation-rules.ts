/** Which operations may start, and what is stored when one starts and ends. Pure. */
import { isTerminal, type Change, type ClusterView } from '#libs/model';
import {
  dataNodesOf,
  isLostVolume,
  latestOf,
  lostVolumes,
  servicesMounting,
  type Doubt,
  type Knowledge,
} from '#libs/orchestrator';
import { changeRepository, repositoryNameOf } from '../backup/repository-records.js';
import { requireTarget, targetOf } from '../backup/target-table.js';
import { operationAhead } from '../volumes/volume-queue.js';
import { afterBackup, afterRestore, afterUndo } from './doubts.js';
import { planReplaced } from './replaced-data.js';
import {
  activeOperations,
  backupOperations,
  changeRecord,
  recordOf,
  touchedBy,
  type BackupOperation,
  type RestorePlan,
} from './tables.js';

/**
 * Each operation needs memory and a copy of its volumes. The limit is two so that one long upload does not block the
 * node's other backups. Restores count toward this limit and the next, but never wait because of them.
 */
const operationsPerNodeMax = 2;
/** SSH servers refuse connections when ten are being set up at once. */
const operationsOnSftpMax = 8;
/** Prune only once a day, because it reads the repository's whole index and rewrites data. */
const pruneEveryMs = 86_400_000;

type Operation = Readonly<BackupOperation>;

export interface Outcome
  extends Pick<BackupOperation, 'error' | 'errorCode' | 'backups' | 'drill' | 'replacedVolumes'> {
  /** A drill has shown that the backup itself is at fault. */
  isBadBackup?: boolean;
  /** By volume: what a restore found out about the data that it has brought. */
  sources?: ReadonlyMap<string, RestoreSource>;
}

/** The loss in the backup that is restored, or the set-aside copy that an undo brings back. */
export interface RestoreSource {
  loss?: Doubt | undefined;
  copy?: Parameters<typeof afterUndo>[1];
}

/** One leader's attempt at an operation. */
export interface Run {
  signal: AbortSignal;
  /** Throws once the operation has been cancelled. */
  write(plan: (view: ClusterView, current: Operation) => Change[]): Promise<void>;
  end(outcome: Outcome): Promise<void>;
}

export interface Attempt {
  /** The target's address when the attempt started. */
  target: string;
  startedAtMs: number;
}

/**
 * Returns the operations that may start. A repository has one operation at a time, in request order, which makes it
 * safe to remove restic's locks.
 */
export function startable(view: ClusterView, running: readonly Operation[]): Operation[] {
  const nodeOf = ({ volumes }: Operation): string | undefined => dataNodesOf(view, volumes[0]!)[0]?.id;
  const taken = new Set(running.flatMap(({ volumes }) => volumes));
  const isSftp = targetOf(view)?.address.startsWith('sftp:');
  const busyNodes = running.map(nodeOf);
  return activeOperations(view).filter((operation) => {
    const isFree = operation.volumes.every((name) => !taken.has(name));
    for (const name of operation.volumes) taken.add(name);
    if (!isFree || operationAhead(view, touchedBy(operation), operation.id) !== undefined) return false;
    const node = nodeOf(operation);
    const isBusy =
      busyNodes.filter((id) => id === node).length >= operationsPerNodeMax ||
      (isSftp && busyNodes.length >= operationsOnSftpMax);
    if (operation.kind !== 'restore' && isBusy) return false;
    busyNodes.push(node);
    return true;
  });
}

export function isPruneDue(view: ClusterView, volume: string, atMs: number): boolean {
  const { lastBackup, prunedAtMs = 0 } = recordOf(view, volume) ?? {};
  return lastBackup !== undefined && Math.abs(atMs - prunedAtMs) >= pruneEveryMs;
}

export function planStart(view: ClusterView, operation: Operation, restore?: RestorePlan): Change[] {
  return [
    backupOperations.patch(operation, { state: 'running', ...(restore && { restore }) }),
    ...operation.volumes.flatMap((id) => {
      const record = recordOf(view, id);
      return record?.isUnlocked
        ? changeRecord(view, { id, target: record.target, isUnlocked: undefined })
        : [];
    }),
  ];
}

/**
 * Volumes are swapped in one by one. Each is marked as lost until it is swapped, so that a failure cannot let a task
 * start on a mix of old and new data.
 */
export function planSwap(view: ClusterView, operation: Operation): Change[] {
  const backups = operation.restore?.backups ?? [];
  return [
    backupOperations.patch(operation, { state: 'swapping' }),
    ...(backups.length > 1 ? backups : []).map(({ into: id, at, backupId, fromVolume }) => {
      const row = lostVolumes.rows(view).get(id);
      const mark = fromVolume
        ? ({ isUndo: true, backupId: fromVolume } as const)
        : { backupAt: wholeSeconds(at), backupId, isUndo: undefined };
      const fields = { ...mark, restoreId: row?.restoreId ?? operation.id };
      return row === undefined ? lostVolumes.put({ id, ...fields }) : lostVolumes.patch(row, fields);
    }),
  ];
}

/** Reverts the marks of `planSwap`, for a restore that has replaced nothing. `before` is the view without the marks. */
export function planUnswapped(view: ClusterView, before: ClusterView, volumes: readonly string[]): Change[] {
  return volumes.flatMap((id) => {
    const [row, earlier] = [view, before].map((each) => lostVolumes.rows(each).get(id));
    if (row === undefined) return [];
    return earlier
      ? lostVolumes.patch(row, {
          backupAt: earlier.backupAt,
          backupId: earlier.backupId,
          isUndo: earlier.isUndo,
          restoreId: earlier.restoreId,
        })
      : lostVolumes.delete(id);
  });
}

/**
 * Marks the volume's last restore as unconfirmed, before the swap. If the node's answer gets lost, the mark keeps an
 * undo from using the record of an earlier restore.
 */
export function planUnconfirmed(
  view: ClusterView,
  { id: operationId, restore }: Operation,
  id: string,
  nowMs: number,
): Change[] {
  if (!restore?.backups.some(({ volume, into }) => volume === id && into === id)) return [];
  const last = recordOf(view, id)?.lastRestore;
  const stoppedBy = lostVolumes.rows(view).get(id)?.restoreId ?? operationId;
  // Volumes can be undone together only if they share a `moment`. When an unconfirmed swap is repeated, the data set
  // aside now may have come from that swap, so this volume gets a `moment` of its own.
  const moment = last?.isUnconfirmed && stoppedBy !== operationId ? `${operationId}/${id}` : stoppedBy;
  const lastRestore = { atMs: nowMs, node: restore.node, ...last, moment, isUnconfirmed: true } as const;
  return [changeRecord(view, { id, target: requireTarget(view).address, lastRestore })];
}

/** Reverts `planUnconfirmed`, for a swap that has certainly not happened. */
export function planRefused(view: ClusterView, before: ClusterView, id: string): Change[] {
  const record = recordOf(view, id);
  const { lastRestore } = recordOf(before, id) ?? {};
  return record?.lastRestore?.isUnconfirmed
    ? [changeRecord(view, { id, target: record.target, lastRestore })]
    : [];
}

const wholeSeconds = (at: string): string => at.replace(/\.\d+/, '');

/** Returns advice to append to the error of a restore that left some of its volumes unrestored. */
export function howToFinish(view: ClusterView, { restore }: Operation): string {
  const left = restore?.backups.filter(({ into }) => isLostVolume(view, into)) ?? [];
  if (restore === undefined || restore.backups.length === 1 || left.length === 0) return '';
  // Name the backups by ID, because a time could select a backup of another line.
  const ids = left.map(({ backupId, fromVolume }) => fromVolume ?? backupId.slice(0, 8)).join();
  const choice = `${left[0]?.fromVolume ? '--undo --to' : '--id'} ${ids} --node ${restore.node.hostname}`;
  return `. No task starts until the restore is finished: enxame volume restore ${left.map(({ into }) => into).join(' ')} ${choice}`;
}

export function planEnd(
  view: ClusterView,
  operation: Operation,
  outcome: Outcome,
  { target, startedAtMs, nowMs }: Attempt & { nowMs: number },
): Change[] {
  const { error, backups = [] } = outcome;
  const { sources: _sources, isBadBackup: _isBadBackup, ...stored } = outcome;
  const changes = [
    // A scheduled operation is deleted at once, because no client waits for its result.
    operation.isManual
      ? backupOperations.patch(operation, {
          ...stored,
          ...(operation.restore && { earlierTasks: endedTasksOf(view, touchedBy(operation)) }),
          state: error === undefined ? 'done' : 'failed',
          endedAtMs: nowMs,
        })
      : backupOperations.delete(operation.id, operation.version),
  ];
  for (const id of operation.volumes) {
    // A mistyped name must not leave a problem behind.
    const record = recordOf(view, id);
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
        ...afterBackup(recordOf(view, id), backup, { nowMs, accepts: operation.accepts === id }),
        ...(cleanupError === undefined && { isUnlocked: true, ...(isPruned && { prunedAtMs: startedAtMs }) }),
      }),
    );
  }
  if (error === undefined) changes.push(...planRestored(view, operation, outcome, { target, nowMs }));
  // Treat an unconfirmed swap as having replaced the data. It may have succeeded just as the leader changed.
  else
    for (const { volume, into } of operation.restore?.backups ?? [])
      if (
        into === volume &&
        operation.state === 'swapping' &&
        recordOf(view, volume)?.lastRestore?.isUnconfirmed
      )
        changes.push(...planReplaced(view, volume, nowMs));
  return changes;
}

function endedTasksOf(view: ClusterView, volumes: readonly string[]): Operation['earlierTasks'] {
  return [...new Set(volumes.flatMap((name) => servicesMounting(view, name)))]
    .flatMap(({ id }) => view.tasksOfService(id))
    .flatMap(({ id, status }) => (isTerminal(status.state) ? id : []));
}

/** Remembers how to undo the restore, and what the next backup is compared with. */
export function planRestored(
  view: ClusterView,
  { restore }: Pick<Operation, 'restore'>,
  { replacedVolumes = [], sources }: Outcome,
  { target, nowMs }: { target: string; nowMs: number },
): Change[] {
  if (restore === undefined) return [];
  const { node, formerNode } = restore;
  return restore.backups.flatMap(({ volume: id, into, backup, backupId, fromVolume }) => {
    const { loss, copy = {} } = sources?.get(id) ?? {};
    // A dump that is restored for a lost volume is what the user will load into it.
    if (into !== id)
      return backup?.kind === 'command' && isLostVolume(view, id)
        ? changeRecord(view, { id, target, ...afterRestore(recordOf(view, id), backup, loss) })
        : [];
    const replacedVolume = replacedVolumes.find((name) => name.replace(/-replaced-\d+$/, '') === id);
    const { moment } = recordOf(view, id)?.lastRestore ?? {};
    // A node that was cut off may still finish a backup of the former data, and only a new backup comes after that one.
    const mayBeOvertaken = formerNode !== undefined || recordOf(view, id)?.failure !== undefined;
    const isOfLatest =
      backup !== undefined && backup.atMs === latestOf(recordOf(view, id))?.atMs && !mayBeOvertaken;
    const lastRestore = {
      atMs: nowMs,
      node,
      moment,
      ...(isOfLatest && { isOfLatest }),
      backupId,
      ...(formerNode ? { formerNode } : { replacedVolume }),
    };
    const known: Knowledge = backup
      ? afterRestore(recordOf(view, id), backup, loss)
      : afterUndo(recordOf(view, id), copy);
    return [
      // A failure was about the former data. The backup that is now due shows whether its cause remains.
      changeRecord(view, { id, target, lastRestore, failure: undefined, ...known }),
      // The data of an undo comes from no backup. The empty ID makes its next backup begin a new line, so that
      // retention cannot remove the backups of the data that the undo has replaced.
      ...changeRepository(view, repositoryNameOf(id), { restoredFrom: fromVolume ? '' : backupId }),
    ];
  });
}

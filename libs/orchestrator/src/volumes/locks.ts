/** Only one operation runs on a volume at a time. An operation that replaces the data also keeps the volume's tasks stopped. */
import {
  FeatureTable,
  isTerminal,
  taskStateOrder,
  type ClusterView,
  type Draft,
  type NodeId,
  type ObjectMeta,
  type ServiceId,
  type Task,
} from '#libs/model';
import { dataMountsOf } from '../task-data.js';
import type { StandbyCopy } from './standbys.js';
import { isActiveMove, volumeMoves, type VolumeMove } from './tables.js';

/** Each operation with the word that completes "the volume is being ...". */
export const volumeOperations = {
  backup: 'backed up',
  restore: 'restored',
  import: 'imported',
  export: 'exported',
  move: 'moved',
  snapshot: 'copied for a deployment',
  undo: 'restored',
  promotion: 'promoted',
  removal: 'removed',
} as const;

export type VolumeOperation = keyof typeof volumeOperations;

/** True for an operation that gives a volume other data or another home. */
export const isTransfer = (operation: VolumeOperation): boolean =>
  !['backup', 'export', 'snapshot'].includes(operation);

export interface VolumeLock extends ObjectMeta {
  /** The volume's name. */
  id: string;
  operation: VolumeOperation;
  holderId: string;
  /** The holder increments this to show that it is alive. */
  renewals: number;
  /** No task may use the volume on these nodes, and no new task with the volume is placed. */
  stopsTasksOn?: NodeId[];
  /** The services whose tasks run on for now. */
  spares?: ServiceId[] | undefined;
  /** A request with the same key takes the lock over as it is, so that the tasks stay stopped. */
  resumeKey?: string | undefined;
  /** Set once a handover has sent everything. It is true only for as long as this lock keeps the tasks stopped. */
  lastRound?: StandbyCopy;
}

export const volumeLocks = new FeatureTable<VolumeLock>({ name: 'volume-transfers/lock', isStatus: true });

/** An operation that waits for the locks of its volumes. */
export interface VolumeTurn extends ObjectMeta {
  id: string;
  volumes: string[];
  operation: VolumeOperation;
  /** An index of the Raft log. The lowest goes first. */
  place: number;
  /** The waiting request increments this to show that it is alive. */
  renewals: number;
  /** A move outlives its request, so it needs no renewals. The leader plans it again when its turn comes. */
  move?: { request: { to: string; from?: string; replace?: boolean }; planned: Draft<VolumeMove>[] };
}

export const volumeTurns = new FeatureTable<VolumeTurn>({
  name: 'volume-protection/turn',
  isStatus: true,
});

/** The operation that holds the volume. A move outlives the manager that started it, so its own row serves as its lock. */
export function operationOn(view: ClusterView, volume: string): VolumeOperation | undefined {
  if (isActiveMove(volumeMoves.rows(view).get(volume))) return 'move';
  return volumeLocks.rows(view).get(volume)?.operation;
}

/** True while a task that the volume's lock stops may still run on this node. */
export const hasTasksToStop = (view: ClusterView, volume: string, nodeId: NodeId): boolean =>
  view
    .tasksOfNode(nodeId)
    .some(
      (task) =>
        taskStateOrder[task.status.state] >= taskStateOrder.assigned &&
        !isTerminal(task.status.state) &&
        lockHolding(view, task, volume) !== undefined,
    );

/** True once an operation has stopped the volume's tasks in order to replace its data on this node, and on no other. */
export function isReplacedInPlace(view: ClusterView, volume: string, nodeId: NodeId): boolean {
  const { operation = '', stopsTasksOn } = volumeLocks.rows(view).get(volume) ?? {};
  return (
    ['restore', 'import', 'undo'].includes(operation) &&
    stopsTasksOn?.join() === nodeId &&
    !hasTasksToStop(view, volume, nodeId)
  );
}

/** Returns the lock that keeps this task from running, if there is one. `volume` limits the search to that volume. */
export function lockHolding(
  view: ClusterView,
  task: Readonly<Task>,
  volume?: string,
): Readonly<VolumeLock> | undefined {
  const locks = volumeLocks.rows(view);
  if (locks.size === 0) return undefined;
  return dataMountsOf(view, task)
    .filter(({ localVolume }) => volume === undefined || localVolume === volume)
    .map(({ localVolume }) => locks.get(localVolume ?? ''))
    .filter((lock) => !lock?.spares?.includes(task.serviceId))
    .find((lock) => lock?.stopsTasksOn?.some((id) => task.nodeId === undefined || id === task.nodeId));
}

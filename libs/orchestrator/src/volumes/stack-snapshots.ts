/** The snapshots that deployments take of a stack's volumes, and the services that stay stopped while one is restored. */
import {
  FeatureTable,
  type Change,
  type ClusterView,
  type NodeId,
  type ObjectMeta,
  type Task,
} from '#libs/model';
import { TemplateComparison } from '../template.js';
import { isNode, type NodeReference } from './tables.js';

export interface SnapshotCopy {
  volume: string;
  /** The copy is an ordinary volume of this name, so the usual commands list, export and remove it. */
  name: string;
  node: NodeReference;
  sizeBytes: number;
  /** The regular files and their sizes when the copy was taken. A container can mount it, and change that. */
  content?: { files: number; bytes: number };
  /** The image of the service that wrote the data. */
  image?: string;
  /** The user has removed the copy. */
  isRemoved?: true;
  /** The data that the last undo set aside when it restored this copy. */
  replaced?: { name: string; node: NodeReference };
}

export interface StackSnapshot extends ObjectMeta {
  id: string;
  stack: string;
  /** Orders the snapshots of a stack without a clock. */
  sequence: number;
  /** The row is created before the copies and deleted after them, so that no copy is left behind unrecorded. */
  state: 'taking' | 'kept' | 'discarded';
  /** The deployment that took the snapshot. Absent once the stack has been removed. */
  takenBy?: number;
  /** The last deployment that had succeeded when the snapshot was taken. */
  dataOf?: number;
  /** The stack was removed after the deployments that followed this snapshot had failed. It stays until one succeeds. */
  precedesFailure?: true;
  /** The services that deployments had changed since `dataOf`, without succeeding. */
  changed: string[];
  /** The earliest time at which a node took its copies, by the leader's clock. */
  takenAtMs: number;
  copies: SnapshotCopy[];
}

export const stackSnapshots = new FeatureTable<StackSnapshot, never, 'stack'>({
  name: 'stack-snapshots/snapshot',
  indexes: { stack: ({ stack }) => stack },
  isStatus: true,
});

/** Oldest first. Without `stack`, those of all stacks. */
export function keptSnapshots(view: ClusterView, stack?: string): Readonly<StackSnapshot>[] {
  const rows =
    stack === undefined ? [...stackSnapshots.rows(view).all()] : stackSnapshots.where(view, 'stack', stack);
  return rows.filter(({ state }) => state === 'kept').sort((a, b) => a.sequence - b.sequence);
}

/** Records that the user has removed a volume, if that volume was the copy of a snapshot. */
export function planCopyRemoved(view: ClusterView, name: string, nodeId: NodeId): Change[] {
  const isIt = (copy: SnapshotCopy): boolean => copy.name === name && isNode(view, copy.node, nodeId);
  return keptSnapshots(view)
    .filter(({ copies }) => copies.some(isIt))
    .map((row) => {
      const copies = row.copies.map(
        (copy): SnapshotCopy => (isIt(copy) ? { ...copy, isRemoved: true } : copy),
      );
      return copies.every(({ isRemoved }) => isRemoved)
        ? stackSnapshots.delete(row.id, row.version)
        : stackSnapshots.patch(row, { copies });
    });
}

/**
 * A service whose tasks may not run, because an undo is replacing its stack's data. Stopping only the tasks that mount
 * the volumes is not enough: a newer version of an application would migrate the restored database again.
 * A deployment also holds a service while a job writes to its exclusive volume.
 */
export interface HeldService extends ObjectMeta {
  /** The service's ID. */
  id: string;
  stack: string;
  /** The data and the service's spec are back, so only tasks of other versions are held. */
  allowsCurrent: boolean;
}

export const heldServices = new FeatureTable<HeldService, never, 'stack'>({
  name: 'stack-snapshots/hold',
  indexes: { stack: ({ stack }) => stack },
  isStatus: true,
});

/** Returns the hold that keeps this task from running, if there is one. */
export function holdOn(view: ClusterView, task: Readonly<Task>): Readonly<HeldService> | undefined {
  const hold = heldServices.rows(view).get(task.serviceId);
  if (!hold?.allowsCurrent) return hold;
  const { revisionId = task.revisionId } = view.services.get(task.serviceId) ?? {};
  return new TemplateComparison(view).runsButForConstraints(task, revisionId) ? undefined : hold;
}

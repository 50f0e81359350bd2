/** Ends the lease of a node whose volumes have been taken from it without a failover. New tasks wait for that. Pure. */
import { Grants, leaseMs, longLeaseMs } from '#libs/leases';
import { isTerminal, isWanted, type Change, type ClusterView, type NodeId } from '#libs/model';
import {
  abandonedVolumesOf,
  dataMountsOf,
  discard,
  leases,
  mustFollowVolume,
  standbys,
  type Lease,
} from '#libs/orchestrator';
import { isTold } from '../../cluster/sessions/assignment-items.js';
import { isUp } from './volume-sources.js';

/** How long the holder may still write, by what this leader and the earlier ones have granted. */
export const remainingMsOf = (grants: Grants, { id, isExtended }: Readonly<Lease>, nowMs: number): number =>
  grants.remainingMs(id, nowMs, isExtended ? longLeaseMs : leaseMs);

/** True until the node has reported the end of every task that must give up one of these volumes. */
export function hasTasksToStop(view: ClusterView, nodeId: NodeId, volumes: readonly string[]): boolean {
  return view
    .tasksOfNode(nodeId)
    .filter((task) => isTold(task) && !isTerminal(task.status.state))
    .filter((task) => dataMountsOf(view, task).some(({ localVolume = '' }) => volumes.includes(localVolume)))
    .some((task) => !isWanted(task) || mustFollowVolume(view, task));
}

/** True if the store shows no task left to stop. That is no proof, because the tasks of a node that was down may have been deleted. */
export const seemsStopped = (view: ClusterView, lease: Readonly<Lease>): boolean =>
  isUp(view.nodes.get(lease.holderId)) &&
  !hasTasksToStop(view, lease.holderId, abandonedVolumesOf(view, lease));

/**
 * Ends an abandoned lease. If its holder is down, discards the standby instead, because its node renews the lease
 * while it has the copy.
 */
export function planAbandoned(view: ClusterView, lease: Readonly<Lease>): Change[] {
  const row = standbys.rows(view).get(lease.standbyId);
  if (row === undefined || row.isDiscarded) return [];
  if (seemsStopped(view, lease)) return [leases.delete(lease.id, lease.version)];
  if ((view.nodes.get(lease.holderId)?.status.state ?? 'down') !== 'down') return [];
  return [discard(row, { isKept: true })];
}

/** Times the abandoned leases. Nobody grants a lease whose standby is gone, so the wait begins when that is first seen. */
export class LeaseEndings {
  readonly #waits = new Map<string, Grants>();

  /** `nowMs` is on the monotonic clock. */
  hasRunOut(view: ClusterView, lease: Readonly<Lease>, nowMs: number): boolean {
    for (const id of this.#waits.keys()) if (leases.rows(view).get(id) === undefined) this.#waits.delete(id);
    if (standbys.rows(view).get(lease.standbyId) !== undefined) return false;
    if (!this.#waits.has(lease.id)) this.#waits.set(lease.id, new Grants(nowMs));
    return remainingMsOf(this.#waits.get(lease.id)!, lease, nowMs) <= 0;
  }
}

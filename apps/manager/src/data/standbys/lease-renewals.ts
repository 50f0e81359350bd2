/** The leader's answer to a node that renews its leases. Pure. */
import { leaseMs, longLeaseMs, type Grants, type Renewal, type RenewalAnswer } from '#libs/leases';
import type { Change, ClusterView, NodeId } from '#libs/model';
import { dataNodesOf, isAbandoned, isNode, leases, promotions } from '#libs/orchestrator';
import { isNeeded, isRevoked, isTooLong, witnessOf } from './failover-rules.js';
import { hasTasksToStop } from './lease-endings.js';
import { isUp } from './volume-sources.js';

interface Request {
  nodeId: NodeId;
  renewal: Renewal;
  grants: Grants;
  /** On the monotonic clock. */
  nowMs: number;
  wallMs: number;
}

/**
 * A quorum must have confirmed this leader since the renewal arrived. The answer to a long renewal may be sent only once
 * the changes are stored. `onceStored` is set if they end a lease. It is the better answer then, because the holder would
 * otherwise keep a deadline that no failover follows.
 */
export function answerRenewal(
  view: ClusterView,
  { nodeId, renewal, grants, nowMs, wallMs }: Request,
): { answer: RenewalAnswer; changes: Change[]; onceStored?: RenewalAnswer } {
  const own = [...leases.rows(view).all()].filter(({ holderId }) => holderId === nodeId);
  const ended = new Set<string>();
  const released = (): string[] =>
    renewal.volumes.filter(
      (name) =>
        !own.some(({ id, volumes }) => !ended.has(id) && volumes.includes(name)) &&
        !keepsDeadline(view, nodeId, name),
    );
  const [answer, changes]: [RenewalAnswer, Change[]] = [{ granted: [], released: released() }, []];
  for (const lease of own) {
    const { id, volumes, standbyId } = lease;
    if (isRevoked(view, lease) || isAbandoned(view, lease)) continue;
    const [holder, node] = [view.nodes.get(nodeId), witnessOf(view, lease)];
    // A lease cannot be shortened after the restart, but the one that replaces it is an ordinary one.
    const isRestartOver = !renewal.isLong && isUp(holder) && holder.status.stopping === undefined;
    const isSpare = !isNeeded(view, lease, wallMs) || (isRestartOver && isTooLong(view, lease, wallMs));
    // Only a renewal ends a spare lease, because a holder that is cut off goes on writing under it.
    if (isSpare) {
      changes.push(leases.delete(id, lease.version));
      ended.add(id);
    }
    if (node === undefined) continue;
    const fields = {
      ...(!lease.isConfirmed && renewal.held.includes(id) && { isConfirmed: true as const }),
      ...(lease.isExtended && grants.isOrdinary(id, nowMs, longLeaseMs) && { isExtended: undefined }),
      // Written even if it is set, so that it conflicts with a change that clears it and is still on its way.
      ...(renewal.isLong && { isExtended: true as const }),
    };
    if (!isSpare && Object.keys(fields).length > 0) changes.push(leases.patch(lease, fields));
    grants.record(id, nowMs, renewal.isLong ? longLeaseMs : leaseMs);
    const { address: host, enginePort: port = 0 } = node.status;
    answer.granted.push({ id, volumes, standbyId, witness: { nodeId: node.id, host, port } });
  }
  if (ended.size === 0) return { answer, changes };
  const granted = answer.granted.filter(({ id }) => !ended.has(id));
  return { answer, changes, onceStored: { granted, released: released() } };
}

/**
 * A former home that returns may be about to start a task. It keeps its deadline until it has ended its tasks and,
 * after a failover, has renamed the volume. A future home keeps the lease that it may have adopted.
 */
function keepsDeadline(view: ClusterView, nodeId: NodeId, volume: string): boolean {
  const isArriving = [...promotions.rows(view).all()].some(
    ({ state, to, volumes }) => state === 'running' && isNode(view, to, nodeId) && volumes.includes(volume),
  );
  if (isArriving) return true;
  if (dataNodesOf(view, volume).some(({ id }) => id === nodeId)) return false;
  return (
    hasTasksToStop(view, nodeId, [volume]) ||
    [...promotions.rows(view).all()].some(
      ({ from, diverged, isSetAside }) =>
        !isSetAside && isNode(view, from, nodeId) && diverged?.volumes.some(({ name }) => name === volume),
    )
  );
}

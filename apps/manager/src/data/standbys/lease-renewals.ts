/** The leader's answer to a node that renews its leases. Pure. */
import { leaseMs, longLeaseMs, type Grants, type Renewal, type RenewalAnswer } from '#libs/leases';
import type { Change, ClusterView, NodeId } from '#libs/model';
import { dataNodesOf, isNode, leases, promotions, type Lease } from '#libs/orchestrator';
import { isRevoked, witnessOf } from './failover-rules.js';

/** How long the holder may still write, by what this leader and the earlier ones have granted. */
export const remainingMsOf = (grants: Grants, { id, isExtended }: Readonly<Lease>, nowMs: number): number =>
  grants.remainingMs(id, nowMs, isExtended ? longLeaseMs : leaseMs);

/**
 * A quorum must have confirmed this leader since the renewal arrived. The answer to a long renewal may be sent only once
 * the changes are stored. `nowMs` is on the monotonic clock.
 */
export function answerRenewal(
  view: ClusterView,
  { nodeId, renewal, grants, nowMs }: { nodeId: NodeId; renewal: Renewal; grants: Grants; nowMs: number },
): { answer: RenewalAnswer; changes: Change[] } {
  const own = [...leases.rows(view).all()].filter(({ holderId }) => holderId === nodeId);
  const released = renewal.volumes.filter(
    (name) => !own.some(({ volumes }) => volumes.includes(name)) && !hasDiverged(view, nodeId, name),
  );
  const [answer, changes]: [RenewalAnswer, Change[]] = [{ granted: [], released }, []];
  for (const lease of own) {
    const { id, volumes, standbyId } = lease;
    const node = witnessOf(view, lease);
    if (node === undefined || isRevoked(view, lease)) continue;
    const fields = {
      ...(!lease.isConfirmed && renewal.held.includes(id) && { isConfirmed: true as const }),
      ...(lease.isExtended && grants.isOrdinary(id, nowMs, longLeaseMs) && { isExtended: undefined }),
      // Written even if it is set, so that it conflicts with a change that clears it and is still on its way.
      ...(renewal.isLong && { isExtended: true as const }),
    };
    if (Object.keys(fields).length > 0) changes.push(leases.patch(lease, fields));
    grants.record(id, nowMs, renewal.isLong ? longLeaseMs : leaseMs);
    const { address: host, enginePort: port = 0 } = node.status;
    answer.granted.push({ id, volumes, standbyId, witness: { nodeId: node.id, host, port } });
  }
  return { answer, changes };
}

/** A node that returns after a failover keeps its deadline until it has renamed the volume, and so knows of the failover. */
function hasDiverged(view: ClusterView, nodeId: NodeId, volume: string): boolean {
  return (
    dataNodesOf(view, volume).every(({ id }) => id !== nodeId) &&
    [...promotions.rows(view).all()].some(
      ({ from, diverged, isSetAside }) =>
        !isSetAside && isNode(view, from, nodeId) && diverged?.volumes.some(({ name }) => name === volume),
    )
  );
}

/**
 * The rule that keeps a volume with a lease from getting a second writer: whatever takes the volume from the lease's
 * holder, no task with that volume is placed until the leader has ended the lease.
 */
import type { ClusterView } from '#libs/model';
import { leases, standbys, type Lease } from './standbys.js';
import { homeOf, isNode } from './tables.js';
import { dataNodesOf } from './volume-data.js';

/** The volumes that the holder must stop writing to, because they have another home or none. */
export function abandonedVolumesOf(view: ClusterView, lease: Readonly<Lease>): string[] {
  const { holderId, standbyId, volumes } = lease;
  const isRemoved = view.nodes.get(holderId) === undefined;
  if (isRemoved && standbys.rows(view).get(standbyId) === undefined) return volumes;
  return volumes.filter((name) => {
    const home = homeOf(view, name)?.node;
    if (home === undefined) return dataNodesOf(view, name).every(({ id }) => id !== holderId);
    // Two removed IDs may be those of one machine, which has joined several times.
    return !isNode(view, home, holderId) && !(isRemoved && view.nodes.get(home.id) === undefined);
  });
}

export const isAbandoned = (view: ClusterView, lease: Readonly<Lease>): boolean =>
  abandonedVolumesOf(view, lease).length > 0;

/** The lease under which a former home may still be writing to this volume. */
export function abandonedLeaseOf(view: ClusterView, volume: string): Readonly<Lease> | undefined {
  return [...leases.rows(view).all()].find(
    (lease) => lease.volumes.includes(volume) && abandonedVolumesOf(view, lease).includes(volume),
  );
}

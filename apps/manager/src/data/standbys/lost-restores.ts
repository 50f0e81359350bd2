/** Finds the undos whose restored data a failover has replaced with a copy from before the restore. Pure. */
import type { ClusterView } from '#libs/model';
import { findRollout, isNode, promotions, type Promotion } from '#libs/orchestrator';
import { deployments, type Deployment } from '../../releases/deployments/deployment-table.js';

function volumesTakenBack(
  view: ClusterView,
  { data, steps, createdAtMs, updatedAtMs, version }: Readonly<Deployment>,
  { loss, volumes, to, copyIndex = -1 }: Readonly<Promotion>,
): string[] {
  if (loss === undefined || data?.action !== 'restore' || loss.untilMs < createdAtMs) return [];
  if (data.state === 'done' && version <= copyIndex) return [];
  // The restore's time is not stored, but no step starts before it. An unchanged service has an older rollout.
  const starts = steps
    .map(({ rolloutId = '' }) => findRollout(view, rolloutId)?.startedAtMs ?? Infinity)
    .filter((atMs) => atMs >= createdAtMs);
  if (loss.sinceMs > Math.min(updatedAtMs, ...starts)) return [];
  return data.volumes.flatMap(({ name, swapId, replaced }) =>
    // A restore on the new home came after the failover.
    swapId !== undefined && volumes.includes(name) && !isNode(view, replaced?.node, to.id) ? name : [],
  );
}

/** Why the data that this undo restored may be gone, if it may. */
export function whyRestoreIsLost(view: ClusterView, undo: Readonly<Deployment>): string | undefined {
  const volumes = [...promotions.rows(view).all()].flatMap((each) => volumesTakenBack(view, undo, each));
  return volumes.length === 0
    ? undefined
    : `a failover set volume ${[...new Set(volumes)].join(', ')} back to a copy from before the restore`;
}

/** True if this failover lost the data of an undo. Its record must then stay, because nothing else shows the loss. */
export const hasTakenBackRestore = (view: ClusterView, promotion: Readonly<Promotion>): boolean =>
  [...deployments.rows(view).all()].some((row) => volumesTakenBack(view, row, promotion).length > 0);

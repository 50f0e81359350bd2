/** What a promotion stores beside the new home of its volumes, and the last check against two writers. Pure. */
import { EnxameError, type Change, type ClusterView } from '#libs/model';
import {
  discard,
  isStandbyLastCopy,
  leases,
  promotions,
  standbys,
  type Lease,
  type NodeReference,
  type Promotion,
  type Standby,
  type StandbyCopy,
} from '#libs/orchestrator';
import { planReplaced } from '../volume-backups/replaced-data.js';
import { CopyAges } from './copy-ages.js';
import { leaseToOutlast, whyNotAutomatic, whyNotWithoutData } from './failover-rules.js';
import { corruptionWarning } from './promotion-rules.js';
import { overlap } from './volume-sets.js';

export const timeInName = (atMs: number): string =>
  new Date(atMs).toISOString().replace(/\D/g, '').slice(0, 14);

export interface Promoted {
  standbyId: string;
  from: NodeReference;
  to: NodeReference;
  /** The round that was sent after the tasks had stopped. Absent for a failover. */
  lastRound?: StandbyCopy;
  nextStandbyId: string;
  /** The lease that the new home has adopted, during the attempt that began at `startIndex`. */
  nextLease?: { id: string; volumes: string[]; startIndex: number | undefined } | undefined;
  ages: Pick<CopyAges, 'timeOf'>;
  /** The lease that the standby's node has waited out, if any. */
  endedLeaseId?: string | undefined;
  /** How long the lease may still last by the leader's grants. */
  remainingMs(lease: Readonly<Lease>): number;
  nowMs: number;
}

/** Throws if the old node may still be writing, unless a user has confirmed that it is off. */
function requireOneWriter(view: ClusterView, promotion: Readonly<Promotion>, promoted: Promoted): void {
  const lease = leaseToOutlast(view, promotion);
  if (lease !== undefined && (lease.id !== promoted.endedLeaseId || promoted.remainingMs(lease) > 0))
    throw new EnxameError('conflict', `the lease of node ${promotion.from.hostname} has not ended yet`);
  const doubt = whyNotWithoutData(view, promotion, promoted.nowMs);
  if (doubt !== undefined) throw new EnxameError('conflict', doubt);
  if (!promotion.isAutomatic) return;
  const reason = whyNotAutomatic(view, promotion, { home: promotion.from, nowMs: promoted.nowMs });
  if (reason !== undefined || lease === undefined)
    throw new EnxameError('conflict', reason ?? `node ${promotion.from.hostname} has no lease`);
}

/** For the transfer's commit. Throws if the promotion has ended meanwhile. */
export function planPromoted(view: ClusterView, promoted: Promoted): Change[] {
  const { standbyId, from, to, lastRound, nextStandbyId, ages, nowMs } = promoted;
  const [promotion, row] = [promotions.rows(view).get(standbyId), standbys.rows(view).get(standbyId)];
  if (promotion?.state !== 'running' || row?.copy === undefined)
    throw new EnxameError('conflict', 'the promotion was given up');
  if (lastRound === undefined && promotion.cause !== 'failover')
    throw new EnxameError('conflict', `node ${from.hostname} is back. Try again`);
  requireOneWriter(view, promotion, promoted);
  const volumes = lastRound === undefined ? promotion.volumes : Object.keys(lastRound.volumes);
  const next = { id: nextStandbyId, volumes, epoch: row.epoch + 1 };
  // The group was split, and the other part has lost its node too.
  const hasLastCopy = ({ copy }: Readonly<Standby>): boolean =>
    Object.keys(copy?.volumes ?? {}).some((name) => !volumes.includes(name) && isStandbyLastCopy(view, name));
  const isNewer = ({ copy }: Readonly<Standby>): boolean =>
    lastRound === undefined && (copy?.atMs ?? 0) > row.copy!.atMs;
  const changes = [
    // Discard the standbys of these volumes: their copies are older than the promoted one, or have diverged from it.
    // A standby whose copy has none of these volumes yet stays, because it may be the only copy of the others.
    ...[...standbys.rows(view).all()]
      .filter((each) => !each.isDiscarded && overlap(each, next))
      .map((each) =>
        each.copy && !overlap({ volumes: Object.keys(each.copy.volumes) }, next)
          ? standbys.patch(each, { volumes: Object.keys(each.copy.volumes) })
          : discard(each, hasLastCopy(each) || isNewer(each) ? { isKept: true } : {}),
      ),
    // A lease that may still have a writer stays, and the new tasks wait for its end.
    ...[...leases.rows(view).all()]
      .filter((each) => each.holderId === from.id && overlap(each, next))
      .filter(({ id }) => lastRound !== undefined || id === promoted.endedLeaseId)
      .map(({ id }) => leases.delete(id)),
    standbys.put(lastRound === undefined ? next : { ...next, node: from, handedOver: lastRound }),
  ];
  // Between two attempts, the new home may have been told to release it.
  if (promoted.nextLease && promoted.nextLease.startIndex === promotion.startIndex) {
    const { id, volumes: held } = promoted.nextLease;
    changes.push(
      leases.put({ id, volumes: held, holderId: to.id, standbyId: nextStandbyId, isConfirmed: true }),
    );
  }
  if (lastRound !== undefined) return [...changes, promotions.patch(promotion, { state: 'done', volumes })];
  const diverged = {
    createdByMs: Math.max(nowMs, ...Object.values(row.copy.volumes)),
    volumes: volumes.map((name) => ({ name, keptAs: `${name}-diverged-${timeInName(nowMs)}` })),
  };
  const loss = { sinceMs: ages.timeOf(standbyId, row.copy), untilMs: nowMs };
  for (const name of volumes)
    changes.push(
      ...planReplaced(view, name, nowMs, { createdAtMs: row.copy.volumes[name], moveId: standbyId }),
    );
  return [
    ...changes,
    promotions.patch(promotion, {
      state: 'done',
      loss,
      copyIndex: row.copy.index,
      diverged,
      doubt: corruptionWarning(row),
    }),
  ];
}

/** What is stored when a standby's job fails. Pure. */
import { describeError, errorCodeOf, faultOf, type Change, type ClusterView } from '#libs/model';
import {
  discard,
  fileFault,
  patchFaults,
  promotions,
  standbyFaultsOf,
  standbys,
  type Standby,
} from '#libs/orchestrator';
import { NodeError } from '../volumes/node-volumes.js';
import type { Job } from './plan-standbys.js';
import { overlap } from './volume-sets.js';

export function planFailure(
  view: ClusterView,
  { job, row, nowMs }: { job: Job; row: Readonly<Standby>; nowMs: number },
  cause: unknown,
): Change[] {
  const { kind, standbyId, from } = job;
  const [error, code, fault] = [describeError(cause), errorCodeOf(cause), faultOf(cause)];
  const promotion = promotions.rows(view).get(standbyId);
  const ends = promotion?.state === 'running' && (kind === 'handover' || kind === 'failover');
  const changes = ends
    ? [promotions.patch(promotion, { state: 'failed', error, faultKind: fault?.kind ?? 'other' })]
    : [];
  // Nothing is wrong with the standby, so its next round must not wait when the home is back.
  if (fault?.kind === 'reboot-awaited') return changes;
  // The node has promoted the copy, but the leader could not record that. Discard the standby, because the tasks may
  // have written more to the source since. A home that shuts down has no time for another, and a failover can use this one.
  const isLeaving = view.nodes.get(from?.id ?? '')?.status.stopping !== undefined;
  if (fault?.kind === 'copy-promoted' && !isLeaving && (kind === 'round' || kind === 'handover'))
    return [...changes, discard(row)];
  // The old node's volumes are gone or in use, and cannot become the copy. The first round then copies everything.
  if (kind === 'take-over' && code !== 'unavailable')
    return [
      standbys.patch(row, { handedOver: undefined }),
      ...(fault?.kind === 'late-writer' ? planLateWriter(view, row, fault.what) : []),
    ];
  if (kind === 'place') return [patchFaults(row, { place: { atMs: nowMs, error } })];
  const isOfHome = cause instanceof NodeError && cause.node.id === from?.id;
  const found = fileFault({ atMs: nowMs, error, code, fault, isOfHome });
  if (found.disk) found.disk.startsNothing = standbyFaultsOf(row).disk?.startsNothing;
  return [...changes, patchFaults(row, { attempt: undefined, ...found })];
}

/** A handover cannot stop programs on the host, so the user must hear if one has kept the old volumes from becoming `row`. */
function planLateWriter(view: ClusterView, row: Readonly<Standby>, lateWriter: string): Change[] {
  const [promotion] = [...promotions.rows(view).all()]
    .filter((each) => each.state === 'done' && each.from.id === row.node?.id && overlap(each, row))
    .sort((a, b) => (b.startIndex ?? 0) - (a.startIndex ?? 0));
  if (promotion === undefined) return [];
  return [
    promotions.patch(promotion, { lateWriter, doneVersion: promotion.doneVersion ?? promotion.version }),
  ];
}

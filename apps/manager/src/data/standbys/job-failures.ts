/** What is stored when a standby's job fails. Pure. */
import { awaitedReboot } from '#libs/leases';
import {
  describeError,
  errorCodeOf,
  promotedAlready,
  unappliedRound,
  type Change,
  type ClusterView,
} from '#libs/model';
import { promotions, standbys, type Standby } from '#libs/orchestrator';
import { isDiskFailure } from './failover-rules.js';
import { discard, type Job } from './plan-standbys.js';
import { isHomeCorrupt, planLateWriter } from './promotion-rules.js';
import { obstacleOf } from './standby-nodes.js';

export function planFailure(
  view: ClusterView,
  { job, row, nowMs }: { job: Job; row: Readonly<Standby>; nowMs: number },
  cause: unknown,
): Change[] {
  const { kind, standbyId, from } = job;
  const [error, code] = [describeError(cause), errorCodeOf(cause)];
  const promotion = promotions.rows(view).get(standbyId);
  const ends = promotion?.state === 'running' && (kind === 'handover' || kind === 'failover');
  const changes = ends ? [promotions.patch(promotion, { state: 'failed', error })] : [];
  // Nothing is wrong with the standby, so its next round must not wait when the home is back.
  if (error.endsWith(awaitedReboot)) return changes;
  // The node has promoted the copy, but the leader could not record that. Discard the standby, because the tasks may
  // have written more to the source since. A home that shuts down has no time for another, and a failover can use this one.
  const isLeaving = view.nodes.get(from?.id ?? '')?.status.stopping !== undefined;
  if (error.endsWith(promotedAlready) && !isLeaving && (kind === 'round' || kind === 'handover'))
    return [...changes, discard(row)];
  // The old node's volumes are gone or in use, and cannot become the copy. The first round then copies everything.
  if (kind === 'take-over' && code !== 'unavailable')
    return [standbys.patch(row, { handedOver: undefined }), ...planLateWriter(view, row, error)];
  // A silent home must not hide what its standby lacks, just when that matters.
  if (code === 'unavailable' && (obstacleOf(row) !== undefined || isHomeCorrupt(row.failure)))
    return [...changes, standbys.patch(row, { failure: { ...row.failure!, atMs: nowMs } })];
  const isFull =
    kind !== 'place' &&
    (code === 'resource-exhausted' ||
      error.includes('No space left on device') ||
      error.includes(unappliedRound) ||
      isDiskFailure(error));
  // A home's failing disk must not count against the standby, which is then needed.
  const isOfHome = error.includes('source node') || error.startsWith(`node ${from?.hostname}: `);
  const failure = {
    atMs: nowMs,
    error,
    code,
    ...(isFull &&
      !isOfHome && { isFull, ...(row.failure?.startsNothing && { startsNothing: true as const }) }),
  };
  return [...changes, standbys.patch(row, { failure })];
}

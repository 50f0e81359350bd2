/** Finds the version that a failed undo returns to. Pure. */
import type { ClusterView, RevisionId, Service } from '#libs/model';
import { latestRollout, rolloutsAround } from '#libs/orchestrator';

/**
 * The service's previous version, if the last verdict on it was a success. The stable version cannot tell: the undo's
 * own version becomes stable after the monitor time, and may fail later in the same undo.
 */
export function servedBefore(view: ClusterView, service: Readonly<Service>): RevisionId | undefined {
  const { revisionId, previousRevisionId = revisionId, stableRevisionId } = service;
  if (previousRevisionId === revisionId) return undefined;
  if (previousRevisionId === stableRevisionId) return previousRevisionId;
  const last = rolloutsAround(view, latestRollout(view, service).id)?.rollouts.findLast(
    ({ to, state, kind }) =>
      to.revisionId === previousRevisionId &&
      // A check that the undo cut short has no verdict.
      (state === 'succeeded' || state === 'failed' || (state === 'rolled-back' && kind !== 'check')),
  );
  return last?.state === 'succeeded' ? previousRevisionId : undefined;
}

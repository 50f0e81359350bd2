/** Finds the version that a failed undo returns to. Pure. */
import type { Change, ClusterView, RevisionId, Service } from '#libs/model';
import { latestRollout, rolloutsAround } from '#libs/orchestrator';

/**
 * The service's previous version, if the last verdict on it was a success. The stable version cannot tell: the undo's
 * own version becomes stable after the monitor time, and may fail later in the same undo.
 */
export function servedBefore(view: ClusterView, service: Readonly<Service>): RevisionId | undefined {
  const { revisionId, previousRevisionId = revisionId, stableRevisionId } = service;
  if (previousRevisionId === revisionId) return undefined;
  if (previousRevisionId === stableRevisionId) return previousRevisionId;
  const last = rolloutsAround(view, latestRollout(service).id)?.rollouts.findLast(
    ({ to, state, kind }) =>
      to.revisionId === previousRevisionId &&
      // A check that the undo cut short has no verdict.
      (state === 'succeeded' || state === 'failed' || (state === 'rolled-back' && kind !== 'check')),
  );
  return last?.state === 'succeeded' ? previousRevisionId : undefined;
}

/** Makes the returning version the stable one again, because the failed version may have become stable meanwhile. */
export function withStableVersion(change: Change, proven: RevisionId | undefined): Change {
  if (change.op !== 'patch' || change.table !== 'services') return change;
  const isReturn = proven !== undefined && change.fields.revisionId === proven;
  return isReturn ? { ...change, fields: { ...change.fields, stableRevisionId: proven } } : change;
}

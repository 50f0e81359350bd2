/**
 * Returns the previous spec while an update is unfinished, or has failed its deployment. Its ports, host names, secrets,
 * configs and networks stay reserved, so that a rollback works.
 */
import { isJob, type Service, type ServiceSpec } from '#libs/model';

export function heldSpecOf(service: Readonly<Service>): ServiceSpec | undefined {
  const { previousSpec, updateStatus, revisionId } = service;
  const latest = service.rollouts?.at(-1);
  // Covers the moment after an update is stored, before the leader has set `updateStatus`.
  const isNew =
    latest?.state === 'running' &&
    latest.to.revisionId === revisionId &&
    latest.kind !== 'rollback' &&
    service.previousRevisionId !== revisionId &&
    !isJob(service.spec);
  // A rollback that leaves a proven version may have to return to it.
  const leavesStable =
    latest?.state === 'running' &&
    service.stableRevisionId === service.previousRevisionId &&
    service.stableRevisionId !== revisionId;
  if (updateStatus?.state === 'rollback_started' && leavesStable) return previousSpec;
  const isUnfinished =
    updateStatus === undefined
      ? isNew || isHeldAgain(service)
      : ['updating', 'paused'].includes(updateStatus.state);
  return isUnfinished ? previousSpec : undefined;
}

/** True if a version is in doubt after its update has ended. Others may have taken what it released in between. */
export function isHeldAgain(service: Readonly<Service>): boolean {
  const kind = service.rollouts?.at(-1)?.kind;
  return (
    service.updateStatus === undefined &&
    (kind === 'check' || kind === 'retry') &&
    service.stableRevisionId !== service.revisionId &&
    service.stableRevisionId === service.previousRevisionId
  );
}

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
  const hasFailedLate =
    (latest?.kind === 'check' || latest?.kind === 'retry') &&
    service.stableRevisionId !== revisionId &&
    service.stableRevisionId === service.previousRevisionId;
  const isUnfinished =
    updateStatus === undefined ? isNew || hasFailedLate : ['updating', 'paused'].includes(updateStatus.state);
  return isUnfinished ? previousSpec : undefined;
}

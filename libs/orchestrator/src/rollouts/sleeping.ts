/** Recognizes an update that came while the service was scaled to zero. */
import { canScaleToZero, isWanted, wantedReplicas, type ClusterView, type Service } from '#libs/model';
import { TemplateComparison } from '../template.js';

/** True if the service may have had no task when its latest update came. */
export function mayHaveSlept({ spec, previousSpec = spec }: Readonly<Service>): boolean {
  return canScaleToZero(spec) || canScaleToZero(previousSpec);
}

/** True if a service that can scale to zero has a new version, and no task of that version yet. */
export function isAsleepWithUpdate(view: ClusterView, service: Readonly<Service>): boolean {
  const { id, spec, revisionId, previousRevisionId = revisionId } = service;
  if (previousRevisionId === revisionId || !mayHaveSlept(service)) return false;
  if (wantedReplicas(service) === 0 && !canScaleToZero(spec)) return false;
  const templates = new TemplateComparison(view);
  return !view
    .tasksOfService(id)
    .some(
      (task) =>
        task.revisionId === revisionId ||
        (isWanted(task) && templates.runsButForConstraints(task, revisionId)),
    );
}

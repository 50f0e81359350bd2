/** A service that is scaled to zero wakes to try an update. Otherwise its next visitor would be the first to run the new version. */
import { canScaleToZero, isWanted, wantedReplicas, type ClusterView, type Service } from '#libs/model';
import { withDecision } from '../scaling/replica-count.js';
import type { ServiceBoard } from '../service-board.js';
import { TemplateComparison } from '../template.js';

/** True if the service may have had no task when its latest update came. */
export function mayHaveSlept({ spec, previousSpec = spec }: Readonly<Service>): boolean {
  return canScaleToZero(spec) || canScaleToZero(previousSpec);
}

/** True from the update of a service that can sleep until the leader starts its rollout. */
export function isUntried(view: ClusterView, service: Readonly<Service>): boolean {
  const {
    id,
    spec,
    updateStatus,
    revisionId,
    previousRevisionId = revisionId,
    scaleDecisions = [],
  } = service;
  if (updateStatus !== undefined || previousRevisionId === revisionId || !mayHaveSlept(service)) return false;
  if (wantedReplicas(service) === 0 && !canScaleToZero(spec)) return false;
  const tasks = view.tasksOfService(id);
  if (tasks.some((task) => task.revisionId === revisionId)) return false;
  const wanted = tasks.filter(isWanted);
  const templates = new TemplateComparison(view);
  if (wanted.length > 0)
    return !wanted.some((task) => templates.sameButForConstraints(task.revisionId, revisionId));
  // A service that fell asleep after the update has run this revision, although no task is left to show it.
  const updatedAtMs = view.revisions.get(revisionId)?.createdAtMs ?? Infinity;
  return !scaleDecisions.some(({ to, atMs }) => to === 0 && atMs > updatedAtMs);
}

/** The autoscaler keeps the service awake until the rollout has ended. */
export function wakeForUpdate(board: ServiceBoard): void {
  const { service, input } = board;
  if (wantedReplicas(service) !== 0 || !canScaleToZero(service.spec)) return;
  if (service.updateStatus?.state !== 'updating' && !isUntried(input.view, service)) return;
  const decision = { to: 1, reason: 'trying an update', atMs: input.nowMs };
  board.patchService({ scaleDecisions: withDecision(service, decision) });
}

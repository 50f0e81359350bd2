/** A service that is scaled to zero wakes to try an update. Otherwise its next visitor would be the first to run the new version. */
import { canScaleToZero, isWanted, wantedReplicas, type ClusterView, type Service } from '#libs/model';
import { isScaledAutomatically, withDecision } from '../scaling/replica-count.js';
import type { ServiceBoard } from '../service-board.js';
import { TemplateComparison } from '../template.js';
import { hasPortsToTry } from './ports.js';
import { latestOf, retriesFailure } from './record.js';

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

/** The autoscaler keeps the service awake until the rollout has ended. */
export function wakeForUpdate(board: ServiceBoard): void {
  const { service, input } = board;
  if (wantedReplicas(service) !== 0 || !canScaleToZero(service.spec)) return;
  const { state, kind, stage } = latestOf(service);
  if (state !== 'running' || kind === 'rollback') return;
  const hasNewVersion =
    stage === 'replacing' || (kind === 'update' && isAsleepWithUpdate(input.view, service));
  // Sleep must not turn a failure into `untried`, which counts as up.
  const retries = retriesFailure(service) && isScaledAutomatically(service);
  if (!hasNewVersion && !retries && !hasPortsToTry(board)) return;
  const decision = { to: 1, reason: 'trying an update', atMs: input.nowMs };
  board.patchService({ scaleDecisions: withDecision(service, decision) });
}

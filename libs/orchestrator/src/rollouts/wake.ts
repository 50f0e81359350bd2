/** A service that is scaled to zero wakes to try an update. Otherwise its next visitor would be the first to run the new version. */
import { canScaleToZero, wantedReplicas } from '#libs/model';
import { isScaledAutomatically, withDecision } from '../scaling/replica-count.js';
import type { ServiceBoard } from '../service-board.js';
import { hasPortsToTry } from './ports.js';
import { holdsEarlierPorts, latestOf, retriesFailure } from './record.js';
import { isAsleepWithUpdate } from './sleeping.js';

/** The autoscaler keeps the service awake until the rollout has ended. */
export function wakeForUpdate(board: ServiceBoard): void {
  const { service, input } = board;
  if (wantedReplicas(service) !== 0 || !canScaleToZero(service.spec)) return;
  const { state, kind, stage } = latestOf(service);
  if (state !== 'running' || (kind === 'rollback' && !holdsEarlierPorts(service))) return;
  const hasNewVersion =
    stage === 'replacing' || (kind === 'update' && isAsleepWithUpdate(input.view, service));
  // Sleep must not turn a failure into `untried`, which counts as up.
  const retries = retriesFailure(service) && isScaledAutomatically(service);
  if (!hasNewVersion && !retries && !hasPortsToTry(board)) return;
  const decision = { to: 1, reason: 'trying an update', atMs: input.nowMs };
  board.patchService({ scaleDecisions: withDecision(service, decision) });
}

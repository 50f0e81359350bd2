/**
 * A service that is scaled to zero wakes to try an update or a rollback. Otherwise its next visitor would be the first to
 * run that version.
 */
import { canScaleToZero, isWanted, wantedReplicas } from '#libs/model';
import { isScaledAutomatically, withDecision } from '../scaling/replica-count.js';
import type { ServiceBoard, Slot } from '../service-board.js';
import { hasWritableData } from '../task-data.js';
import { isLive, isUnplaceable } from '../task-predicates.js';
import { ownTime } from '../term.js';
import { limits } from './limits.js';
import { hasPortsToTry } from './ports.js';
import { holdsEarlierPorts, latestRollout, retriesFailure, rolloutRules } from './record.js';
import { rolloutSettings } from './settings.js';
import { isAsleepWithUpdate, mayHaveSlept } from './sleeping.js';

/** The autoscaler keeps the service awake until the rollout has ended. */
export function wakeForUpdate(board: ServiceBoard): void {
  const { service, input } = board;
  if (wantedReplicas(service) !== 0 || !canScaleToZero(service.spec)) return;
  const { state, kind, stage, from, to } = latestRollout(service);
  if (state !== 'running') return;
  const hasNewVersion =
    kind === 'rollback'
      ? from?.revisionId !== to.revisionId || holdsEarlierPorts(service)
      : stage === 'replacing' || (kind === 'update' && isAsleepWithUpdate(input.view, service));
  // Also wake for a retry, or sleep would turn a failure into `untried`, which counts as up.
  const retries = retriesFailure(service) && isScaledAutomatically(service);
  if (!hasNewVersion && !retries && !hasPortsToTry(board)) return;
  const decision = { to: 1, reason: 'trying an update', atMs: input.nowMs };
  board.patchService({ scaleDecisions: withDecision(service, decision) });
  if (hasNewVersion) wakeStableVersion(board);
}

/**
 * Starts the old version in a start-first update, to serve until the new one does, which may be never. A canary or
 * blue-green rollout wakes it by itself.
 */
function wakeStableVersion(board: ServiceBoard): void {
  const { spec, previousSpec = spec, revisionId, previousRevisionId, stableRevisionId } = board.service;
  if (
    stableRevisionId === undefined ||
    stableRevisionId !== previousRevisionId ||
    stableRevisionId === revisionId
  )
    return;
  const hasTrial =
    latestRollout(board.service).kind !== 'rollback' && rolloutSettings(spec).strategy !== undefined;
  if (hasTrial || rolloutRules(board.service).order !== 'start-first') return;
  if (hasWritableData(previousSpec.TaskTemplate) || board.tasks().some(isWanted)) return;
  board.create({ slot: 1, cause: 'scale', revisionId: stableRevisionId });
}

/** True while the slot's old version is waking. Replacing it before it runs would leave nothing to serve. */
export function isWakingStableVersion(board: ServiceBoard, { order, tasks }: Slot): boolean {
  const { service, input } = board;
  if (order !== 1 || !mayHaveSlept(service) || rolloutRules(service).order !== 'start-first') return false;
  const task = tasks.findLast(isWanted);
  if (task?.cause !== 'scale' || task.revisionId !== service.stableRevisionId) return false;
  if (!isLive(task) || board.isRunning(task) || isUnplaceable(task)) return false;
  return !board.hasReached(ownTime(input, task, task.createdAtMs) + limits.wakingMs);
}

/** Ends rollouts, and handles failed updates. */
import { isWanted, type Change, type Rollout, type Service, type Task } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import {
  amended,
  holdsEarlierPorts,
  isPausedRescue,
  latestRollout,
  leavesProven,
  rolloutRules,
  undoesProven,
  type Failure,
} from './record.js';
import { isStandIn, mustFollow } from './stand-ins.js';
import { isOnTrial, taskFailure } from './status.js';
import { isJustRestarted } from './uptime.js';
import { isWriter } from '../task-data.js';

export function end(board: ServiceBoard, ending: Partial<Rollout>): void {
  const { service, input } = board;
  board.patchService(amended(service, { ...ending, endedAtMs: input.nowMs }));
  if (ending.state === 'succeeded') board.patchService({ stableRevisionId: service.revisionId });
}

export function failureOf({ id, status }: Readonly<Task>): Failure {
  const error = status.error ?? (status.state === 'complete' ? 'exited with code 0' : undefined);
  return { reason: taskFailure(id), failedTask: { id, error } };
}

/**
 * Rolls back if the version is on trial, or if `mustGoBack` or the failure action says so, provided that the cluster
 * admits the old spec. Otherwise pauses the rollout.
 */
export function failUpdate(board: ServiceBoard, failure: Failure, mustGoBack = false): void {
  const { service, input } = board;
  // A rollback is rolled back only if it left a version that works, or if its ports are closed. A first version has
  // nothing to go back to. What began as a canary or blue-green rollout goes back even if it has lost its label.
  const goesBack =
    service.previousSpec !== undefined &&
    (latestRollout(service).kind === 'rollback'
      ? givesUpUndo(board) || (mustGoBack && (leavesProven(service) || holdsEarlierPorts(service)))
      : mustGoBack || service.rollout !== undefined || rolloutRules(service).failureAction === 'rollback');
  const rollback = goesBack ? input.planRollback(service, failure) : undefined;
  if (rollback?.refusals.length === 0) board.writeSpec(rollback.changes);
  else {
    const refusal = rollback === undefined ? '' : `. Cannot roll back: ${rollback.refusals[0]!.message}`;
    end(board, { ...failure, state: 'failed', stage: 'paused', reason: failure.reason + refusal });
    withdrawUnproven(board);
  }
  endSplit(board);
}

/**
 * True if a failed undo returns to the working version that it left. If the undo's version has had the service's data to
 * itself, it may have converted the data, so the deployment or the user must decide.
 */
function givesUpUndo(board: ServiceBoard): boolean {
  const { input, service } = board;
  if (!undoesProven(service) || rolloutRules(service).failureAction === 'continue') return false;
  return (
    board.tasks().some((task) => isWanted(task) && !board.isCurrent(task) && board.isRunning(task)) ||
    !board.tasks().some((task) => isWriter(input.view, task) || task.status.container?.hasAnonymousVolumes)
  );
}

/** Fails and pauses a rollout that cannot go back, for a reason that only the manager knows. */
export function pausedRollout(service: Readonly<Service>, reason: string, nowMs: number): Change {
  const fields = amended(service, { state: 'failed', stage: 'paused', reason, endedAtMs: nowMs });
  return { op: 'patch', table: 'services', id: service.id, ifVersion: service.version, fields };
}

/**
 * When a rollout pauses, shuts down successors that are not running yet in slots where the old task still runs.
 * Otherwise the paused version would be retried again and again, and would take over once it is prepared. The stable
 * version is still retried where that costs no old task, or a version that was taken back would serve for good.
 */
function withdrawUnproven(board: ServiceBoard): void {
  const retries = isPausedRescue(board.service);
  for (const slot of board.sortedSlots()) {
    const wanted = slot.tasks.filter(isWanted);
    const unproven = wanted.filter(
      (task) => board.isCurrent(task) && !board.isRunning(task) && !(retries && !mustFollow(board, task)),
    );
    const oldServes = wanted.some(
      (task) => !board.isCurrent(task) && (board.isRunning(task) || isStandIn(board, task)),
    );
    const newServes = wanted.some((task) => board.isCurrent(task) && board.isRunning(task));
    if (oldServes && !newServes) for (const task of unproven) board.desire(task, 'shutdown');
  }
}

/**
 * Ends the traffic split. A version that was still on trial and is no longer wanted stops at once, unless nothing else
 * is known to run. Its running tasks then leave in a handover.
 */
export function endSplit(board: ServiceBoard): void {
  const { service } = board;
  const { rollout } = service;
  if (rollout === undefined) return;
  board.patchService({ rollout: undefined, traffic: undefined });
  const isStillWanted =
    rollout.revisionId === service.revisionId && latestRollout(service).stage !== 'paused';
  if (!isOnTrial(service) || isStillWanted) return;
  const wanted = board.tasks().filter(isWanted);
  const isTried = (task: Readonly<Task>): boolean => task.revisionId === rollout.revisionId;
  const hasFailed = latestRollout(service).author === 'enxame';
  const otherRuns = wanted.some(
    (task) => !isTried(task) && board.isRunning(task) && (hasFailed || !isJustRestarted(board, task)),
  );
  for (const task of wanted.filter(isTried))
    if (otherRuns || !board.isRunning(task)) board.desire(task, 'shutdown');
}

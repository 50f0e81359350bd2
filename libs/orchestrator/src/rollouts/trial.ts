/**
 * Canary and blue-green rollouts. The new version is on trial beside the old one until it has passed every step. Then
 * the ordinary rollout replaces the remaining old tasks. Every pass reads the progress from `Service.rollout`, so any
 * leader can continue.
 */
import {
  isUndecided,
  isWanted,
  wantedReplicas,
  type RolloutProgress,
  type StepResult,
  type Task,
} from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { endedByItself, holdsAnonymousVolumes } from '../task-predicates.js';
import { TemplateComparison } from '../template.js';
import { hasWaited, ownTime } from '../term.js';
import { missedDeadline } from './deadline.js';
import { endSplit, failUpdate, failureOf } from './failure.js';
import { limits } from './limits.js';
import { awaitsOldPorts, judgePorts } from './ports.js';
import { progressMessage } from './progress-message.js';
import { amended, latestRollout, type Failure } from './record.js';
import { comparisonOf, requestCounts } from './request-counts.js';
import { exclusiveRefusal, rolloutSettings, sideBySideRefusal } from './settings.js';
import { planSides } from './sides.js';
import { isAsleepWithUpdate } from './sleeping.js';
import { isOnTrial } from './status.js';
import { startedAtMsOf } from './uptime.js';
import { hasOpenErrors, judge, onlyOldFails, seemsToHang } from './verdict.js';

/** Returns true if it has planned the service's tasks, so that the usual planners must not run in this pass. */
export function planTrial(board: ServiceBoard): boolean {
  const { rollout: stored, revisionId, updateStatus } = board.service;
  if (stored?.revisionId !== revisionId || updateStatus?.state !== 'updating') endSplit(board);
  const rollout = board.service.rollout ?? begin(board);
  if (rollout === undefined) return false;
  const result = judgeStep(board, 'during');
  if (result.verdict === 'fail') return fail(board, result);
  if (!isOnTrial(board.service)) return false;
  const failed = newTasks(board).find((task) => isWanted(task) && endedByItself(task));
  if (failed !== undefined) return abandon(board, failureOf(failed));
  const ports = judgePorts(board, 'during');
  if (ports.is === 'failed') return abandon(board, ports.failure);
  const refusal = exclusiveRefusal(board.service.spec, board.tasks().some(holdsAnonymousVolumes));
  if (refusal !== undefined) return abandon(board, { reason: `an exclusive volume: ${refusal}` });
  const percent = rollout.strategy === 'canary' ? rollout.steps[rollout.step]! : 100;
  const awaited = planSides(board, newTasks(board).length === 0 && awaitsOldPorts(board) ? 0 : percent);
  const isAbsent =
    wantedReplicas(board.service) !== 0 &&
    !newTasks(board).some((task) => isWanted(task) && board.isRunning(task));
  // The step starts again if no new task is running, because that time proves nothing about the new version.
  if (isAbsent && rollout.phase === 'testing' && rollout.promotedBy === undefined)
    enter(board, { ...rollout, phase: 'starting' });
  else if (awaited !== undefined) checkDeadline(board, rollout, awaited);
  else if (!isAbsent || rollout.promotedBy !== undefined) advance(board, rollout, result);
  // Old tasks of this global service are running, but none of their nodes accepts a new task, so the deadline applies.
  // If no old task runs, as when the nodes are drained, the rollout waits without a deadline.
  else if (board.isGlobal && board.tasks().some((task) => board.isRunning(task)))
    checkDeadline(board, rollout, undefined);
  return true;
}

/**
 * Runs after the usual planners. Raises the new version's share of traffic as its tasks start, and clears the rollout's
 * progress and counts when it has ended.
 */
export function planPromoted(board: ServiceBoard): void {
  const { id, rollout, release, traffic, updateStatus } = board.service;
  if (rollout === undefined) {
    if (requestCounts.rows(board.input.view).get(id) !== undefined) board.write([requestCounts.delete(id)]);
  } else if (updateStatus?.state === 'updating') {
    const serving = board.tasks().filter((task) => task.desiredState === 'running' && board.isRunning(task));
    const updated = serving.filter((task) => task.revisionId === rollout.revisionId);
    const percent = Math.floor((100 * updated.length) / (serving.length || 1));
    // The share never shrinks, so that clients of the new version stay on it.
    if (percent > (traffic?.percent ?? 0))
      board.patchService({ traffic: { revisionId: rollout.revisionId, percent } });
  } else {
    if (release !== undefined) board.patchService({ release: { ...release, steps: rollout.results } });
    endSplit(board);
  }
}

/** A trial needs an old version to compare with and to roll back to. Without one, the ordinary rollout is used. */
function begin(board: ServiceBoard): RolloutProgress | undefined {
  const { spec, revisionId, previousRevisionId } = board.service;
  const { state, stage } = latestRollout(board.service);
  if (state !== 'running' || stage !== 'watching' || (previousRevisionId ?? revisionId) === revisionId)
    return undefined;
  const { strategy, steps } = rolloutSettings(spec);
  if (strategy === undefined || sideBySideRefusal(spec) !== undefined) return undefined;
  const wanted = board.tasks().filter(isWanted);
  const hasNothingToTry =
    wantedReplicas(board.service) === 0 || (wanted.length === 0 && !hasOnlyOldTasks(board));
  if (hasNothingToTry && !isAsleepWithUpdate(board.input.view, board.service)) return undefined;
  if (wanted.some((task) => board.isCurrent(task))) return undefined;
  const { nowMs } = board.input;
  const times = { sinceMs: nowMs, windowMs: nowMs };
  board.patchService({
    ...amended(board.service, { stage: 'replacing', replacingSinceMs: nowMs }),
    traffic: { revisionId, percent: 0 },
  });
  enter(board, { revisionId, strategy, steps, step: 0, phase: 'starting', ...times, results: [] });
  return board.service.rollout;
}

/**
 * True if the service has tasks and all are of older versions. Ended tasks count, because the update must still be
 * tried.
 */
function hasOnlyOldTasks(board: ServiceBoard): boolean {
  const tasks = board.tasks().filter(({ desiredState, isHalted }) => desiredState !== 'remove' && !isHalted);
  const templates = new TemplateComparison(board.input.view);
  const isOld = (task: Readonly<Task>): boolean =>
    !templates.runsButForConstraints(task, board.service.revisionId);
  return wantedReplicas(board.service) !== 0 && tasks.length > 0 && tasks.every(isOld);
}

/** Called when every task of the step runs. `result` is the verdict so far. */
function advance(board: ServiceBoard, rollout: RolloutProgress, result: StepResult): void {
  const { nowMs, term } = board.input;
  const { strategy, stepTimeMs } = rolloutSettings(board.service.spec);
  // If the strategy label was removed, continue as an ordinary rollout.
  if (strategy === undefined) return enter(board, { ...rollout, phase: 'replacing' });
  if (rollout.promotedBy !== undefined) {
    const step = rollout.strategy === 'canary' ? rollout.steps.length - 1 : rollout.step;
    return leaveStep(board, { ...rollout, step });
  }
  if (rollout.phase === 'starting') {
    board.patchService({
      traffic: { revisionId: rollout.revisionId, percent: rollout.steps[rollout.step]! },
    });
    // Keep the counting window if the result is in doubt, so that errors from the step's start are not forgotten.
    const windowMs = isInDoubt(board, result) ? rollout.windowMs : nowMs;
    return enter(board, { ...rollout, phase: 'testing', windowMs });
  }
  if (isUndecided(rollout)) {
    // While undecided, the end-of-step test is repeated and may only pass the step, because repeating it would fail
    // good versions by chance. Only the stricter test in `planTrial` may fail the step.
    if (!isInDoubt(board, judgeStep(board, 'end'))) finishStep(board, rollout);
    return;
  }
  if (rollout.phase === 'waiting' && !needsPromotion(board, rollout))
    return isInDoubt(board, result)
      ? enter(board, { ...rollout, results: rollout.results.slice(0, -1) })
      : leaveStep(board, rollout);
  if (
    rollout.phase === 'testing' &&
    onlyOldFails(result, rollout.steps[rollout.step]!) &&
    !isInDoubt(board, result)
  )
    return finishStep(board, rollout);
  const isPreview =
    rollout.phase === 'testing' && strategy === 'blue-green' && needsPromotion(board, rollout);
  const isOver = hasWaited(board, board.service, {
    // Shorten the step before a promotion. A long step time is meant to keep the old tasks, not to delay the
    // deployment.
    ms: isPreview ? Math.min(stepTimeMs, limits.shortWaitMs) : stepTimeMs,
    sinceMs: Math.max(
      ...[rollout.sinceMs, rollout.windowMs].map((ms) => ownTime(board.input, board.service, ms)),
    ),
    saved: rollout.waited,
    save: (waited) => board.patchService({ rollout: { ...rollout, waited } }),
  });
  if (!isOver) return;
  const listenedAtMs = (term?.sinceMs ?? 0) + Math.min(stepTimeMs, limits.newLeaderMs);
  if (!board.hasReached(listenedAtMs)) return;
  if (rollout.phase === 'testing') finishStep(board, rollout);
  // Start a new window, so that hours of good requests do not hide a failure that starts later.
  else if (result.verdict === 'pass')
    board.patchService({ rollout: { ...rollout, windowMs: nowMs, waited: undefined } });
}

function finishStep(board: ServiceBoard, rollout: RolloutProgress): void {
  const result = judgeStep(board, 'end');
  const judged = { ...rollout, results: [...rollout.results, result] };
  if (result.verdict === 'fail') fail(board, result);
  else if (isInDoubt(board, result)) enter(board, { ...rollout, phase: 'waiting' });
  else if (needsPromotion(board, rollout))
    enter(board, { ...judged, phase: 'waiting', windowMs: board.input.nowMs });
  else leaveStep(board, judged);
}

function isInDoubt({ input, service }: ServiceBoard, result: StepResult): boolean {
  const traffic = comparisonOf(input.view, service);
  return hasOpenErrors(result) || seemsToHang(traffic.new);
}

function needsPromotion(board: ServiceBoard, { strategy, step, steps }: RolloutProgress): boolean {
  const gate = strategy === 'canary' ? steps.length - 1 : 0;
  return step === gate && rolloutSettings(board.service.spec).isManual;
}

function leaveStep(board: ServiceBoard, rollout: RolloutProgress): void {
  const isLast = rollout.step === rollout.steps.length - 1;
  const next = isLast
    ? { phase: 'replacing' as const }
    : { phase: 'starting' as const, step: rollout.step + 1 };
  enter(board, { ...rollout, ...next });
}

function enter(board: ServiceBoard, next: RolloutProgress): void {
  const message = progressMessage(next, board.service.rollout);
  const { promotedBy: _by, waited: _waited, ...rollout } = next;
  board.patchService({
    rollout: { ...rollout, sinceMs: board.input.nowMs },
    ...amended(board.service, { message }),
  });
}

function judgeStep(board: ServiceBoard, moment: 'during' | 'end'): StepResult {
  const { service } = board;
  const traffic = comparisonOf(board.input.view, service);
  const { maxErrors } = rolloutSettings(service.spec);
  return { percent: service.traffic?.percent ?? 0, ...judge(traffic, maxErrors, moment) };
}

function fail(board: ServiceBoard, result: StepResult): boolean {
  const rollout = board.service.rollout!;
  board.patchService({ rollout: { ...rollout, results: [...rollout.results, result] } });
  return abandon(board, { reason: result.reason });
}

/** The usual planners take over in the next pass. */
function abandon(board: ServiceBoard, failure: Failure): true {
  failUpdate(board, failure);
  return true;
}

function checkDeadline(
  board: ServiceBoard,
  { sinceMs }: RolloutProgress,
  awaited: Readonly<Task> | undefined,
): void {
  // A task that was created later, because of scaling or a lost node, gets the full time.
  const progressAtMs = newTasks(board).reduce(
    (latest, task) =>
      Math.max(
        latest,
        board.isRunning(task) ? startedAtMsOf(board, task) : ownTime(board.input, task, task.createdAtMs),
      ),
    ownTime(board.input, board.service, sinceMs),
  );
  const { deadlineMs } = rolloutSettings(board.service.spec);
  const reason =
    deadlineMs === undefined ? undefined : missedDeadline(board, progressAtMs, deadlineMs, awaited);
  if (reason !== undefined) abandon(board, { reason });
}

function newTasks(board: ServiceBoard): Readonly<Task>[] {
  return board.tasks().filter(({ revisionId }) => revisionId === board.service.revisionId);
}

/**
 * Brings a service's slots to its current spec, some at a time. There is no updater object to lose: every pass reads
 * from the store how far the rollout is. A slot is *dirty* while nothing of the current spec is in it, *busy* from the
 * moment its new task is made until that one has run for the delay; a new task fails the rollout when it ends before
 * it ran or within the monitor time. Source: SwarmKit `orchestrator/update/updater.go`.
 */
import { isWanted, type Task } from '#libs/model';
import type { UpdateRules } from './policy.js';
import {
  completedStatus,
  isRolloutActive,
  pausedStatus,
  rolloutRules,
  startedStatus,
  taskFailure,
} from './rollout-status.js';
import { missedDeadline } from './rollouts/deadline.js';
import { rollBack } from './rollouts/roll-back.js';
import { rolloutSettings } from './rollouts/settings.js';
import { isUntried, mayHaveSlept } from './rollouts/sleeping.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { holdsExclusiveVolumes } from './volumes/pins.js';
import { endedByItself, hasEnded, isAssigned, isLive, isLost, isUnplaceable } from './task-predicates.js';

export function planRollout(board: ServiceBoard): void {
  if (!isRolloutActive(board.service) && !begin(board)) return;
  noteRunning(board);
  handleFailure(board);
  handleDeadline(board);
  if (!isRolloutActive(board.service)) return;
  const rules = rolloutRules(board.service);
  beginSlots(board, rules);
  finish(board, rules);
}

function begin(board: ServiceBoard): boolean {
  const { updateStatus, revisionId } = board.service;
  const dirty = board.sortedSlots().filter((slot) => isDirty(board, slot));
  if (dirty.length === 0 && !isUntried(board.input.view, board.service)) return false;
  if (updateStatus !== undefined) {
    // A paused rollout waits for the user, whose next change of the spec removes the status.
    const { completedAtMs } = updateStatus;
    if (completedAtMs === undefined) return false;
    // A spec written after the last rollout ended is a new one even if its writer left the old status there.
    const revision = board.input.view.revisions.get(revisionId);
    const isNewer = revision !== undefined && revision.createdAtMs > completedAtMs;
    // Nodes that were paused or away during the rollout of a global service get their turn when they are back.
    const untried = (slot: Slot) => !slot.tasks.some((task) => task.revisionId === revisionId);
    if (!isNewer && !(board.isGlobal && dirty.some(untried))) return false;
  }
  board.patchService({ updateStatus: startedStatus(board.input.nowMs) });
  return true;
}

function isDirty(board: ServiceBoard, slot: Slot): boolean {
  if (board.isGlobal && !board.canReplaceGlobalTask(slot.key)) return false;
  const wanted = slot.tasks.filter(isWanted);
  if (wanted.length > 0) return !wanted.some((task) => board.isCurrent(task)) && !hasHadItsTurn(board, slot);
  // A slot that finished under the old spec gets a task of the new one.
  const newest = slot.tasks.at(-1);
  return newest !== undefined && board.isFinished(slot) && !board.isCurrent(newest);
}

/**
 * True when the new version failed in the slot and its restart policy has given up, while the old task still serves:
 * whether to try again is then the policy's to say, not the rollout's.
 */
function hasHadItsTurn(board: ServiceBoard, slot: Slot): boolean {
  return slot.tasks.some((task) => isOfRollout(board, task) && !isWanted(task) && endedByItself(task));
}

/** The tasks this rollout has made, one for each slot it has begun, and those that took their place on another node. */
function rolloutTasks(board: ServiceBoard): Readonly<Task>[] {
  return board.tasks().filter((task) => isOfRollout(board, task));
}

function isOfRollout({ service, isGlobal }: ServiceBoard, task: Readonly<Task>): boolean {
  const startedAtMs = service.updateStatus?.startedAtMs ?? Number.POSITIVE_INFINITY;
  if (task.revisionId !== service.revisionId || task.createdAtMs < startedAtMs) return false;
  const { cause, slot } = task;
  if (cause === 'create' || cause === 'scale') return isGlobal || (slot === 1 && mayHaveSlept(service));
  return cause === 'update' || cause === 'drain';
}

export function noteRunning(board: ServiceBoard): void {
  for (const task of rolloutTasks(board)) {
    if (task.status.state === 'running' && task.runningAtMs === undefined) {
      board.patchTask(task, { runningAtMs: board.input.nowMs });
    }
  }
}

function hasFailed(task: Readonly<Task>, rules: UpdateRules): boolean {
  if (!endedByItself(task)) return false;
  // The store's clock of the last change stands for the end: unlike the agent's, it is the leader's as `runningAtMs`.
  return task.runningAtMs === undefined || task.updatedAtMs - task.runningAtMs <= rules.monitorMs;
}

function handleFailure(board: ServiceBoard): void {
  const rules = rolloutRules(board.service);
  const made = rolloutTasks(board);
  const failed = made.filter((task) => hasFailed(task, rules));
  const culprit = failed.reduce<Readonly<Task> | undefined>(
    (latest, task) => (latest !== undefined && latest.status.atMs > task.status.atMs ? latest : task),
    undefined,
  );
  if (culprit === undefined) return;
  const begun = new Set(made.map((task) => board.slotFor(task)));
  const total = board.sortedSlots().filter((slot) => begun.has(slot) || isDirty(board, slot)).length;
  if (failed.length / total <= rules.maxFailureRatio || rules.failureAction === 'continue') return;
  fail(board, taskFailure(culprit.id));
}

/** Progress is a new task that runs. The delay between slots and the monitor time do not count as waiting. A lost node restarts the clock. */
function handleDeadline(board: ServiceBoard): void {
  const { service } = board;
  if (!isRolloutActive(service) || rolloutSettings(service.spec).deadlineMs === undefined) return;
  const made = rolloutTasks(board);
  const awaited = made.find((task) => isLive(task) && task.runningAtMs === undefined);
  if (awaited === undefined && !board.sortedSlots().some((slot) => isDirty(board, slot))) return;
  const { delayMs } = rolloutRules(service);
  const progressAtMs = made.reduce(
    (latest, { cause, createdAtMs, runningAtMs = -Infinity }) =>
      Math.max(latest, runningAtMs + delayMs, cause === 'drain' ? createdAtMs : 0),
    service.rollout?.sinceMs ?? service.updateStatus!.startedAtMs,
  );
  const reason = missedDeadline(board, progressAtMs, awaited);
  if (reason !== undefined) fail(board, reason);
}

function fail(board: ServiceBoard, reason: string): void {
  const status = board.service.updateStatus!;
  // A rollback is never rolled back, and a first version has nothing to go back to.
  const goesBack = status.state === 'updating' && rolloutRules(board.service).failureAction === 'rollback';
  if (goesBack && rollBack(board, reason)) return;
  board.patchService({ updateStatus: pausedStatus(status, reason) });
  withdrawUnproven(board);
}

/**
 * A pause leaves every slot with what serves in it: successors that do not run yet go, where the old task still does.
 * Else a version the user has stopped would be tried again and again, and would take over once it is prepared.
 */
function withdrawUnproven(board: ServiceBoard): void {
  for (const slot of board.sortedSlots()) {
    const wanted = slot.tasks.filter(isWanted);
    const unproven = wanted.filter((task) => board.isCurrent(task) && !board.isRunning(task));
    const oldServes = wanted.some((task) => !board.isCurrent(task) && board.isRunning(task));
    const newServes = wanted.some((task) => board.isCurrent(task) && board.isRunning(task));
    if (oldServes && !newServes) for (const task of unproven) board.desire(task, 'shutdown');
  }
}

function isBusy(task: Readonly<Task>, rules: UpdateRules, nowMs: number): boolean {
  if (!isWanted(task) || endedByItself(task)) return false;
  return task.runningAtMs === undefined || task.runningAtMs + rules.delayMs > nowMs;
}

/** A replacement that does not run yet. A rollout inherits those of the update or rollback that it interrupts. */
function isUnderWay(board: ServiceBoard, task: Readonly<Task>): boolean {
  if (task.cause !== 'update' && task.cause !== 'drain') return false;
  // One that finds no node must not hold up a rollback.
  return isLive(task) && !board.isRunning(task) && !isUnplaceable(task);
}

function beginSlots(board: ServiceBoard, rules: UpdateRules): void {
  const { nowMs } = board.input;
  const busy = board
    .tasks()
    .filter((task) =>
      isOfRollout(board, task)
        ? isBusy(task, rules, nowMs)
        : board.isCurrent(task) && isUnderWay(board, task),
    );
  const dirty = board.sortedSlots().filter((slot) => isDirty(board, slot));
  if (dirty.length === 0) return;
  for (const { runningAtMs } of busy) {
    if (runningAtMs !== undefined) board.wakeAt(runningAtMs + rules.delayMs);
  }
  // Slots without a running task go first: replacing them costs nothing and may fix them. Next are those about to lose theirs.
  const serves = (slot: Slot) => slot.tasks.some((task) => isWanted(task) && board.isRunning(task));
  const isBegun = (slot: Slot) =>
    slot.tasks.some((task) => task.cause === 'update' && isUnderWay(board, task));
  const ordered = [
    ...new Set([...dirty.filter((slot) => !serves(slot)), ...dirty.filter(isBegun), ...dirty]),
  ];
  const room = Math.max(0, rules.parallelism - busy.length);
  const sparesLast =
    rules.order === 'stop-first' &&
    board.sortedSlots().filter(serves).length === 1 &&
    board.tasks().some((task) => isStartingReplica(board, task));
  for (const slot of ordered.slice(0, room)) if (!sparesLast || !serves(slot)) beginSlot(board, slot, rules);
}

/** An added replica that waits for nothing. Once it runs, the only task that serves can be replaced without an outage. */
function isStartingReplica(board: ServiceBoard, task: Readonly<Task>): boolean {
  if (task.cause !== 'scale' || task.desiredState !== 'running') return false;
  return isLive(task) && !board.isRunning(task) && !isUnplaceable(task);
}

function beginSlot(board: ServiceBoard, slot: Slot, { order }: UpdateRules): void {
  const { view } = board.input;
  const outgoing = slot.tasks.filter(isWanted);
  const example = slot.tasks.at(-1);
  if (example === undefined) return;
  const serving = outgoing.findLast((task) => board.isRunning(task));
  // Even a task that does not serve must be out of its node before its successor starts there.
  const stopping = slot.tasks.findLast((task) => isAssigned(task) && !hasEnded(task) && !isLost(view, task));
  const stopsFirst =
    order === 'stop-first' || (serving !== undefined && holdsExclusiveVolumes(board.service.spec, serving));
  const awaited = serving === undefined ? stopping : stopsFirst ? serving : undefined;
  board.create({
    slot: example.slot,
    ...(board.isGlobal && example.nodeId !== undefined ? { nodeId: example.nodeId } : {}),
    cause: 'update',
    revisionId: board.service.revisionId,
    ...(awaited === undefined ? {} : { startGate: { afterTask: awaited.id } }),
  });
  for (const task of outgoing) {
    if (task !== serving) board.desire(task, 'shutdown');
  }
}

function finish(board: ServiceBoard, rules: UpdateRules): void {
  const { service, input } = board;
  const status = service.updateStatus;
  if (status === undefined || board.sortedSlots().some((slot) => isDirty(board, slot))) return;
  // A global service that has lost its nodes has tried nothing. Its update goes on when one is back.
  const hasTried = () =>
    board
      .tasks()
      .some(
        (task) =>
          board.isCurrent(task) &&
          (task.runningAtMs !== undefined || board.isRunning(task) || endedByItself(task)),
      );
  if (board.isGlobal && status.state === 'updating' && !hasTried()) return;
  let watchedUntilMs = 0;
  for (const task of rolloutTasks(board)) {
    if (!isWanted(task) || endedByItself(task)) continue;
    // A task that went down with its machine has proved nothing. Its successor is watched in its place.
    if (task.runningAtMs === undefined || !board.isRunning(task)) return;
    watchedUntilMs = Math.max(watchedUntilMs, task.runningAtMs + rules.monitorMs);
  }
  if (watchedUntilMs > input.nowMs) board.wakeAt(watchedUntilMs);
  else board.patchService({ updateStatus: completedStatus(status, input.nowMs) });
}

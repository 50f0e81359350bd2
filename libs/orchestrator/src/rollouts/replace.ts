/**
 * Replaces a service's old tasks, a few slots at a time. A slot is *dirty* while it has no task of the current spec,
 * and *busy* from the moment its new task is created until the delay has passed. Source: SwarmKit
 * `orchestrator/update/updater.go`.
 */
import { isWanted, wantedReplicas, type Task } from '#libs/model';
import type { UpdateRules } from '../policy.js';
import type { ServiceBoard, Slot } from '../service-board.js';
import { endedByItself, hasEnded, isAssigned, isLive, isLost, isUnplaceable } from '../task-predicates.js';
import { allowsOverlap, holdsExclusiveVolumes } from '../volumes/pins.js';
import { isStartingReplica, roomAmongServing } from './first-tasks.js';
import { isOfRollout, latestRollout } from './record.js';
import { mayHaveSlept } from './sleeping.js';
import { isStandIn, mustFollow } from './stand-ins.js';
import { hasRunFor, startedAtMsOf } from './uptime.js';
import { isWakingStableVersion } from './wake.js';

export function dirtySlots(board: ServiceBoard): Slot[] {
  // A service that is scaled to zero has nothing to replace. It keeps its ended tasks only for their logs.
  if (wantedReplicas(board.service) === 0) return [];
  return board.sortedSlots().filter((slot) => isDirty(board, slot));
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
 * True if the new version failed in the slot and its restart policy has given up, while the old task still runs. The
 * rollout does not try again, because retries are up to the restart policy.
 */
function hasHadItsTurn(board: ServiceBoard, slot: Slot): boolean {
  return slot.tasks.some((task) => isOfRollout(board, task) && !isWanted(task) && endedByItself(task));
}

/**
 * True for the tasks that count against the parallelism. Replicas that are added during a rollout do not, except those
 * of a global service and the first replica of a service that may have slept.
 */
function takesTurn(board: ServiceBoard, task: Readonly<Task>): boolean {
  if (!isOfRollout(board, task)) return false;
  const { cause, slot } = task;
  if (cause === 'update' || cause === 'drain') return true;
  if (cause === 'restart') return latestRollout(board.service).kind === 'retry';
  return board.isGlobal || (slot === 1 && mayHaveSlept(board.service));
}

function isBusy(board: ServiceBoard, task: Readonly<Task>, { delayMs }: UpdateRules): boolean {
  if (!takesTurn(board, task)) return board.isCurrent(task) && isUnderWay(board, task);
  if (!endedByItself(task)) return isWanted(task) && !hasRunFor(board, task, delayMs);
  // A crash does not cut the delay short, or a bad version would spread faster than a good one.
  return delayMs !== 0 && !board.hasReached(startedAtMsOf(board, task) + delayMs);
}

/**
 * Whether the task is a replacement that is not running yet. A rollout inherits such tasks from the update or rollback
 * that it interrupts.
 */
function isUnderWay(board: ServiceBoard, task: Readonly<Task>): boolean {
  if (task.cause !== 'update' && task.cause !== 'drain') return false;
  // A task that cannot be placed must not hold up a rollback.
  return isLive(task) && !board.isRunning(task) && !isUnplaceable(task);
}

/** While the new version `isInDoubt`, no task that serves is replaced. */
export function replaceSlots(board: ServiceBoard, rules: UpdateRules, isInDoubt: boolean): void {
  const dirty = dirtySlots(board).filter((slot) => !isWakingStableVersion(board, slot));
  if (dirty.length === 0) return;
  const serves = (slot: Slot) => slot.tasks.some((task) => isWanted(task) && board.isRunning(task));
  // In a rollback, do not count a replica without a node, or it would keep the others on the version being left.
  const goesBack = latestRollout(board.service).kind === 'rollback';
  const counted = board
    .tasks()
    .filter((task) => !(goesBack && isUnplaceable(task) && !serves(board.slotFor(task))));
  const busy = counted.filter((task) => isBusy(board, task, rules));
  // Slots without a running task go first, because replacing them costs nothing and may fix them. Next come slots whose
  // replacement has already begun.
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
  const successors = counted.filter((task) => takesTurn(board, task));
  const servingRoom = sparesLast || isInDoubt ? 0 : roomAmongServing(board, rules, successors);
  for (const [index, slot] of ordered.slice(0, room).entries())
    if (index < servingRoom || !serves(slot)) beginSlot(board, slot, rules);
}

function beginSlot(board: ServiceBoard, slot: Slot, { order }: UpdateRules): void {
  const { view } = board.input;
  const outgoing = slot.tasks.filter(isWanted);
  const example = slot.tasks.at(-1);
  if (example === undefined) return;
  const serving = outgoing.findLast((task) => board.isRunning(task));
  // Even an old task that is not running must have exited before its successor starts, unless the two may overlap.
  const stopping =
    order === 'start-first' && allowsOverlap(board.service.spec)
      ? undefined
      : slot.tasks.findLast((task) => isAssigned(task) && !hasEnded(task) && !isLost(view, task));
  const stopsFirst =
    order === 'stop-first' || (serving !== undefined && holdsExclusiveVolumes(board.service.spec, serving));
  const awaited = serving === undefined ? stopping : stopsFirst ? serving : undefined;
  const successor = board.create({
    slot: example.slot,
    nodeId: board.isGlobal ? example.nodeId : undefined,
    cause: 'update',
    revisionId: board.service.revisionId,
    startGate: awaited && { afterTask: awaited.id },
  });
  // Keep no restarting task in a rollback: the data may have been set back, and the newer version must not start on it.
  const mayRestart = !mustFollow(board, successor) && latestRollout(board.service).kind !== 'rollback';
  const kept =
    serving ?? outgoing.findLast((task) => mayRestart && task.cause === 'restart' && isStandIn(board, task));
  for (const task of outgoing) if (task !== kept) board.desire(task, 'shutdown');
}

/** Decides from each slot's tasks whether the service's current version works. A slot without a task proves nothing. */
import { isWanted, type Task } from '#libs/model';
import type { ServiceBoard, Slot } from '../service-board.js';
import { isWorker, mayExit, takesRequests } from '../takes-requests.js';
import { endedByItself, isDisplaced, isLive, isUnplaceable } from '../task-predicates.js';
import { hasPassed } from './deadline.js';
import { shortWaitMsOf } from './limits.js';
import { isOfRollout, latestRollout, rolloutRules } from './record.js';
import { hasRunFor, proofMsOf } from './uptime.js';

/**
 * The verdict of a failed slot is the task that failed. An `empty` slot needs no task now, for example because its node
 * is drained. A `restarted` one had its proof, but has crashed since.
 */
type SlotVerdict = 'proven' | 'waiting' | 'restarted' | 'empty' | Readonly<Task>;

export interface Evidence {
  proven: number;
  waiting: number;
  /** How many of the waiting slots are `restarted`. */
  restarted: number;
  /** One task of each slot that has failed. */
  failed: Readonly<Task>[];
  /** Whether the failures exceed the service's `MaxFailureRatio`, or every slot that is not empty has failed. */
  hasFailed: boolean;
}

/** A job gets this many tries, and so does a service that is created by hand, which may crash until its database is up. */
const triesMax = 3;
export function gatherEvidence(board: ServiceBoard): Evidence {
  const rules = rolloutRules(board.service);
  const isReplacing = latestRollout(board.service).stage === 'replacing';
  const judge = board.isJob ? judgeJobSlot : isReplacing ? judgeReplacedSlot : judgeWatchedSlot;
  const evidence: Evidence = { proven: 0, waiting: 0, restarted: 0, failed: [], hasFailed: false };
  for (const slot of board.sortedSlots()) {
    const verdict = judge(board, slot, proofMsOf(rules));
    if (typeof verdict === 'object') evidence.failed.push(verdict);
    else if (verdict !== 'empty') evidence[verdict]++;
  }
  evidence.waiting += evidence.restarted;
  const { proven, waiting, failed } = evidence;
  const isHopeless = failed.length > 0 && proven + waiting === 0;
  evidence.hasFailed =
    isHopeless || failed.length / (proven + waiting + failed.length) > rules.maxFailureRatio;
  return evidence;
}

/** True for a task of the rollout that ended before it had proven anything. */
export function hasFailedEarly(board: ServiceBoard, task: Readonly<Task>, proofMs: number): boolean {
  return (
    isOfRollout(board, task) &&
    endedByItself(task) &&
    !hasRunFor(board, task, proofMs) &&
    !hasDoneItsWork(board, task)
  );
}

/**
 * Exit code 0 proves a worker. For a service with dependents, only an earlier version that has completed too tells a
 * migration from a server that has stopped working.
 */
function hasDoneItsWork(board: ServiceBoard, task: Readonly<Task>): boolean {
  const isComplete = ({ status }: Readonly<Task>): boolean => status.state === 'complete';
  const { service, input } = board;
  if (!isComplete(task) || !mayExit(input.view, service)) return false;
  if (isWorker(input.view, service)) return true;
  const earlier = input.view.tasksOfService(service.id).filter((old) => old.rolloutId !== task.rolloutId);
  const stable = earlier.filter(({ revisionId }) => revisionId === service.stableRevisionId);
  // If only failed attempts are known, it is judged like a new service.
  return stable.length > 0
    ? stable.some(isComplete)
    : earlier.some(({ status }) => status.state === 'failed');
}

/** True if the task has done its work. An exit that has failed a rollout does not count, so a retry ends the same way. */
function hasCompleted({ input, service }: ServiceBoard, task: Readonly<Task> | undefined): boolean {
  return (
    task?.status.state === 'complete' &&
    mayExit(input.view, service) &&
    !service.rollouts!.some(({ failedTask }) => failedTask?.id === task.id)
  );
}

/** As in Swarm, a task that ends before its proof fails the slot. */
function judgeReplacedSlot(board: ServiceBoard, slot: Slot, proofMs: number): SlotVerdict {
  const failed = slot.tasks.findLast((task) => hasFailedEarly(board, task, proofMs));
  if (failed !== undefined) return failed;
  const wanted = wantedTasks(board, slot);
  const [last, before] = lateCrashesIn(board, slot).reverse();
  if (before) return last!;
  if (last) {
    if (hasProvenTask(board, wanted, proofMs)) return 'proven';
    if (board.isFinished(slot)) return last;
    return wanted.length > 0 ? 'restarted' : judgeUnproven(board, slot);
  }
  if (slot.tasks.some((task) => isOfRollout(board, task) && endedByItself(task))) return 'proven';
  if (hasProvenTask(board, wanted, proofMs)) return 'proven';
  // Ignore a task that cannot be placed if scaling added it, or if a rollback did not create it. Lack of room then says
  // nothing about the version.
  const isRollback = latestRollout(board.service).kind === 'rollback';
  const isSurplus = (task: Readonly<Task>): boolean =>
    isUnplaceable(task) && (task.cause === 'scale' || (isRollback && !isOfRollout(board, task)));
  return wanted.length > 0 && wanted.every(isSurplus) ? 'empty' : judgeUnproven(board, slot);
}

/**
 * The crashes of the rollout's task after its proof, and of its restarts. One crash may be chance, so the next task
 * decides. A rollback must arrive.
 */
function lateCrashesIn(board: ServiceBoard, slot: Slot): Readonly<Task>[] {
  const [{ input, service }, { tasks }] = [board, slot];
  const hasCrashed = (task: Readonly<Task>): boolean =>
    endedByItself(task) && (task.status.state === 'failed' || takesRequests(input.view, service));
  const first = tasks.findIndex((task) => isOfRollout(board, task) && hasCrashed(task));
  if (first < 0 || latestRollout(service).kind === 'rollback') return [];
  return tasks.slice(first).filter((task) => board.isCurrent(task) && hasCrashed(task));
}

/** For the task of a failed slot: it has crashed again, or its restart policy leaves it at one crash. */
export function hasCrashedLate(board: ServiceBoard, task: Readonly<Task>): boolean {
  return lateCrashesIn(board, board.slotFor(task)).length > 0;
}

function judgeWatchedSlot(board: ServiceBoard, slot: Slot, proofMs: number): SlotVerdict {
  const ended = slot.tasks.filter((task) => endedByItself(task) && board.isCurrent(task));
  if (hasCompleted(board, ended.at(-1))) return 'proven';
  const wanted = wantedTasks(board, slot);
  if (hasProvenTask(board, wanted, proofMs)) return 'proven';
  // In a check, ignore a slot that lost its node: the version is proven, and the node's absence says nothing against
  // it.
  if (latestRollout(board.service).kind === 'check' && wanted.length > 0 && wanted.every(isDisplaced))
    return 'empty';
  const tries = ended.filter((task) => isOfRollout(board, task));
  return tries.length > 0 && hasNoTryLeft(board, tries, wanted) ? ended.at(-1)! : judgeUnproven(board, slot);
}

/** A deployment gives a service time instead of tries, and fails it at its first crash after that. */
function hasNoTryLeft(
  board: ServiceBoard,
  tries: readonly Readonly<Task>[],
  wanted: readonly Readonly<Task>[],
): boolean {
  const { kind, isDeployed } = latestRollout(board.service);
  if (!isDeployed) return tries.length >= triesMax;
  if (kind === 'check') return true;
  const isTrying = wanted.some((task) => isLive(task) && task.desiredState === 'running');
  return hasPassed(board, 'timedSinceMs', shortWaitMsOf(board.service.spec)) && !isTrying;
}

function judgeUnproven(board: ServiceBoard, slot: Slot): SlotVerdict {
  if (wantedTasks(board, slot).length > 0) return 'waiting';
  if (board.isGlobal && !board.canReplaceGlobalTask(slot.key)) return 'empty';
  if (slot.tasks.some(isWanted)) return 'waiting';
  if (!board.isFinished(slot)) return 'empty';
  const last = board.lastTask(slot)!;
  if (!board.isCurrent(last)) return 'waiting';
  return hasCompleted(board, last) ? 'proven' : last;
}

function judgeJobSlot(board: ServiceBoard, slot: Slot): SlotVerdict {
  const run = slot.tasks.filter(({ revisionId }) => revisionId === board.service.revisionId);
  if (run.some(({ status }) => status.state === 'complete')) return 'proven';
  const failed = run.filter(({ status }) => status.state === 'failed' || status.state === 'rejected');
  if (run.some(isWanted) && failed.length < triesMax) return 'waiting';
  return failed.at(-1) ?? 'empty';
}

function wantedTasks(board: ServiceBoard, { tasks }: Slot): Readonly<Task>[] {
  return tasks.filter((task) => isWanted(task) && board.isCurrent(task));
}

function hasProvenTask(board: ServiceBoard, tasks: readonly Readonly<Task>[], ms: number): boolean {
  return tasks.some((task) => board.isRunning(task) && hasRunFor(board, task, ms));
}

/**
 * Makes the rollout also watch unproven tasks of its version that it did not create, such as those of a failed rollout
 * that it retries. A task that cannot be placed is skipped until it has a node, because it must not hold up a rollback.
 */
export function adoptTasks(board: ServiceBoard): void {
  const { id } = latestRollout(board.service);
  const proofMs = proofMsOf(rolloutRules(board.service));
  for (const { tasks } of board.sortedSlots()) {
    if (tasks.some((task) => isOfRollout(board, task) && (isLive(task) || endedByItself(task)))) continue;
    for (const task of tasks) {
      const isUnproven = isLive(task) && (task.status.upMs ?? 0) < proofMs;
      if (isUnproven && !isUnplaceable(task) && board.isCurrent(task))
        board.patchTask(task, { rolloutId: id });
    }
  }
}

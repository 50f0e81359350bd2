/** Decides from each slot's tasks whether the service's current version works. A slot without a task proves nothing. */
import { isWanted, portsGivenUp, type Task } from '#libs/model';
import { exitsOnPurpose } from '../policy.js';
import type { ServiceBoard, Slot } from '../service-board.js';
import { isWorker, takesRequests } from '../takes-requests.js';
import { endedByItself, isDisplaced, isLive, isUnplaceable } from '../task-predicates.js';
import { crashLoopLifeMsMax, loopLifeMsOf } from './earlier-crashes.js';
import { crashCause, latestRollout, rolloutRules } from './record.js';
import { hasRunFor, lifetimeMsOf, proofMsOf } from './uptime.js';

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

/**
 * When no old tasks are replaced, a slot gets several tries, because a new service often crashes until its database is
 * up.
 */
const triesMax = 3;
/** A crash loop shows in two ended tasks and their successor, until that has run for this long. */
export const crashLoop = { tasks: 3, proofMsMax: 2 * crashLoopLifeMsMax };

export function gatherEvidence(board: ServiceBoard): Evidence {
  const rules = rolloutRules(board.service);
  const isReplacing = latestRollout(board.service).stage === 'replacing';
  const judge = board.isJob ? judgeJobSlot : isReplacing ? judgeReplacedSlot : judgeWatchedSlot;
  const evidence: Evidence = { proven: 0, waiting: 0, restarted: 0, failed: [], hasFailed: false };
  const followsCrash = latestRollout(board.service).cause === crashCause;
  const earlierLifeMs = followsCrash ? loopLifeMsOf(board.input.view, board.service) : 0;
  for (const slot of board.sortedSlots()) {
    const verdict = judge(board, slot, proofMsOf(rules), earlierLifeMs);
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

export function isOfRollout({ service }: ServiceBoard, { rolloutId }: Readonly<Task>): boolean {
  return rolloutId === latestRollout(service).id;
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

/** Only an earlier version that has completed too tells a migration from a server that has stopped working. */
function hasDoneItsWork(board: ServiceBoard, task: Readonly<Task>): boolean {
  const isComplete = ({ status }: Readonly<Task>): boolean => status.state === 'complete';
  const { service, input } = board;
  if (!isComplete(task) || !exitsOnPurpose(board.template) || takesRequests(input.view, service))
    return false;
  const earlier = input.view.tasksOfService(service.id).filter((old) => old.rolloutId !== task.rolloutId);
  const stable = earlier.filter(({ revisionId }) => revisionId === service.stableRevisionId);
  // If only failed attempts are known, it is judged like a new service.
  return stable.length > 0
    ? stable.some(isComplete)
    : earlier.some(({ status }) => status.state === 'failed');
}

/** An exit that has failed a rollout proves nothing later, so that a retry ends like the first try. */
function hasCompleted({ service }: ServiceBoard, task: Readonly<Task> | undefined): boolean {
  return (
    task?.status.state === 'complete' &&
    !service.rollouts!.some(({ failedTask }) => failedTask?.id === task.id)
  );
}

/** As in Swarm, a task that ends before its proof fails the slot. */
function judgeReplacedSlot(board: ServiceBoard, slot: Slot, proofMs: number): SlotVerdict {
  const failed = slot.tasks.findLast((task) => hasFailedEarly(board, task, proofMs));
  if (failed !== undefined) return failed;
  const wanted = wantedTasks(board, slot);
  const [last, before] = lateCrashesIn(board, slot).reverse();
  if (before && !hasRunFor(board, last!, proofAfter(lifetimeMsOf(before), proofMs))) return last!;
  if (last) {
    if (hasProvenTask(board, wanted, proofAfter(lifetimeMsOf(last), proofMs))) return 'proven';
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
 * decides. A deployment judges that next task itself once no old task is left, and a rollback must arrive.
 */
function lateCrashesIn(board: ServiceBoard, slot: Slot): Readonly<Task>[] {
  const [{ input, service }, { tasks }] = [board, slot];
  const hasCrashed = (task: Readonly<Task>): boolean =>
    endedByItself(task) && (task.status.state === 'failed' || takesRequests(input.view, service));
  const first = tasks.findIndex((task) => isOfRollout(board, task) && hasCrashed(task));
  if (first < 0 || latestRollout(service).kind === 'rollback') return [];
  const isOld = (task: Readonly<Task>): boolean =>
    isWanted(task) && board.isRunning(task) && !board.isCurrent(task);
  if (input.isBeingDeployed?.(input.view, service) && !board.isFinished(slot) && !board.tasks().some(isOld))
    return [];
  return tasks.slice(first).filter((task) => board.isCurrent(task) && hasCrashed(task));
}

/** For the task of a failed slot: it has crashed again, or its restart policy leaves it at one crash. */
export function hasCrashedLate(board: ServiceBoard, task: Readonly<Task>): boolean {
  return lateCrashesIn(board, board.slotFor(task)).length > 0;
}

/** In a crash loop, a task must run twice as long as the previous one did. */
function proofAfter(lifeMs: number | undefined, proofMs: number): number {
  return lifeMs === undefined || lifeMs > crashLoopLifeMsMax ? proofMs : Math.max(proofMs, 2 * lifeMs);
}

function judgeWatchedSlot(
  board: ServiceBoard,
  slot: Slot,
  proofMs: number,
  earlierLifeMs: number,
): SlotVerdict {
  const ended = slot.tasks.filter((task) => endedByItself(task) && board.isCurrent(task));
  const last = ended.at(-1);
  if (exitsOnPurpose(board.template) && hasCompleted(board, last)) return 'proven';
  const hasWorked = last?.status.state === 'complete' && hasRunFor(board, last, proofMs);
  if (hasWorked && isWorker(board.input.view, board.service)) return 'proven';
  const isLooping = ended.length >= (latestRollout(board.service).cause === crashCause ? 1 : 2);
  const lifeMs = (isLooping && lifetimeMsOf(last!)) || earlierLifeMs;
  const wanted = wantedTasks(board, slot);
  if (hasProvenTask(board, wanted, proofAfter(lifeMs, proofMs))) return 'proven';
  // A check is of a version that is proven already, and a node's absence says nothing against it.
  if (latestRollout(board.service).kind === 'check' && wanted.length > 0 && wanted.every(isDisplaced))
    return 'empty';
  const tries = ended.filter((task) => isOfRollout(board, task));
  const isUrgent = tries.length > 0 && board.input.isRolloutUrgent?.(board.input.view, board.service);
  // Such a try has had minutes already.
  const isGivenUp = tries.some(({ status }) => status.error?.includes(portsGivenUp));
  return isUrgent || isGivenUp || tries.length >= triesMax ? last! : judgeUnproven(board, slot);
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

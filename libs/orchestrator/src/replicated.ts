/** A replicated service has as many slots as its spec or its autoscaler says. Source: SwarmKit `orchestrator/replicated`. */
import { canScaleToZero, isWanted, wantedReplicas, type NodeId, type Task } from '#libs/model';
import { slotsOnTrial } from './rollouts/first-tasks.js';
import { isRolloutActive } from './rollouts/status.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { isLive, isUnplaceable } from './task-predicates.js';
import { limits } from './rollouts/limits.js';

/**
 * Limits the new slots per pass, so that the first tasks of a very large service start early and the leader stays
 * responsive. Every pass scans all slots, so the limit grows with their number.
 */
const slotsPerPass = 2_000;

export function planReplicas(board: ServiceBoard): void {
  const replicas = wantedReplicas(board.service) ?? 1;
  const wokenAtMs = board.service.scaleDecisions?.findLast(({ from }) => from === 0)?.atMs ?? 0;
  // A task that ended before the service was scaled to zero must not keep it from scaling up again.
  const isFinished = (slot: Slot) => board.isFinished(slot) && slot.tasks.at(-1)!.createdAtMs >= wokenAtMs;
  const isOccupied = (slot: Slot) => slot.tasks.some(isWanted) || isFinished(slot);
  const occupied = board.sortedSlots().filter(isOccupied);
  const kept = new Set(occupied.length <= replicas ? occupied : slotsToKeep(board, occupied, replicas));
  for (const slot of board.sortedSlots()) {
    // A removed slot's history is removed too: with 3 replicas, the old tasks of replica 9 are of no interest.
    if (!kept.has(slot) && (isOccupied(slot) || slot.order > replicas)) {
      // A service that the autoscaler has scaled to zero keeps the logs of its first replica.
      const keepsHistory = replicas === 0 && slot.order === 1 && canScaleToZero(board.service.spec);
      for (const task of slot.tasks) board.desire(task, keepsHistory ? 'shutdown' : 'remove');
    }
  }
  const cause = board.slots.size === 0 ? 'create' : 'scale';
  const taken = new Set([...kept].map((slot) => slot.order));
  const goal = Math.min(replicas, taken.size + Math.max(slotsPerPass, taken.size / 8));
  const { revisionId } = board.service;
  for (let slot = 1; taken.size < goal; slot++) {
    if (taken.has(slot)) continue;
    taken.add(slot);
    board.create({ slot, cause, revisionId });
  }
}

/** Slots with an update's first tasks stay beside the others until their trial is over. */
function slotsToKeep(board: ServiceBoard, occupied: readonly Slot[], replicas: number): Slot[] {
  // Keep the lowest slots if each replica has its own volume, because such replicas are not interchangeable.
  if (board.template.ContainerSpec?.Mounts?.some(({ Source }) => Source?.includes('.Task.Slot')))
    return occupied.slice(0, replicas);
  const tried = new Set(replicas === 0 ? [] : firstNewSlots(board, occupied).map(({ key }) => key));
  const others = occupied.filter(({ key }) => !tried.has(key));
  const onTrial = others.length === 0 ? [] : occupied.filter(({ key }) => tried.has(key));
  return [...onTrial, ...inOrderOfWorth(board, others.length === 0 ? occupied : others).slice(0, replicas)];
}

/** The slots whose new task is starting or on trial. Without them, the update would stop the last old task to begin again. */
function firstNewSlots(board: ServiceBoard, occupied: readonly Slot[]): Slot[] {
  const onTrial = slotsOnTrial(board);
  if (onTrial.length > 0 || !isRolloutActive(board.service)) return onTrial;
  const serves = (task: Readonly<Task>): boolean => isWanted(task) && board.isRunning(task);
  const serving = board.tasks().filter(serves);
  if (serving.length === 0 || serving.some((task) => board.isCurrent(task))) return [];
  const isStarting = (task: Readonly<Task>): boolean =>
    task.cause === 'update' && isLive(task) && board.isCurrent(task) && !isUnplaceable(task);
  return occupied.filter(({ tasks }) => tasks.some(isStarting) && !tasks.some(serves)).slice(0, 1);
}

/**
 * Sorts slots so that those to keep come first: running, then starting, then ended. Among running slots, every node's
 * first slot comes before any node's second. So scaling down first removes tasks that are not running, then those that have just crashed, then tasks on
 * the nodes with the most replicas, highest slot first. Old tasks stay if the new version has failed.
 * Otherwise new ones do, because replacing the last old task may cost requests.
 */
function inOrderOfWorth(board: ServiceBoard, slots: readonly Slot[]): Slot[] {
  const copiesOnNode = new Map<NodeId, number>();
  const { rollouts = [], revisionId, stableRevisionId } = board.service;
  const hasFailed =
    revisionId !== stableRevisionId &&
    rollouts.some(({ state, to }) => state === 'failed' && to.revisionId === revisionId);
  const crashes = (slot: Slot): number =>
    Number(
      slot.tasks.some(
        ({ status, updatedAtMs }) =>
          status.state === 'failed' && board.input.nowMs - updatedAtMs < limits.crashLoopMs,
      ),
    );
  const ranked = slots
    .toSorted((a, b) => crashes(a) - crashes(b))
    .map((slot) => {
      const running = slot.tasks.findLast((task) => isWanted(task) && board.isRunning(task));
      const nodeId = running?.nodeId;
      const copy = nodeId === undefined ? 0 : (copiesOnNode.get(nodeId) ?? 0);
      if (nodeId !== undefined) copiesOnNode.set(nodeId, copy + 1);
      const worth =
        running !== undefined
          ? 2 + Number(hasFailed !== board.isCurrent(running))
          : Number(slot.tasks.some(isLive));
      return { slot, worth, copy };
    });
  ranked.sort((a, b) => b.worth - a.worth || crashes(a.slot) - crashes(b.slot) || a.copy - b.copy);
  return ranked.map(({ slot }) => slot);
}

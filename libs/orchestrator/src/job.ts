/**
 * Plans jobs, whose tasks run to completion once per run of the job. Every update of the service starts another run
 * with its own revision, so a task's revision identifies its run. Each run of a scheduled service has its own board
 * (`cron/plan-cron.ts`). Source: SwarmKit `orchestrator/jobs`.
 */
import { compareTaskStates, isWanted, type ClusterView, type Service, type Task } from '#libs/model';
import { mayFinish } from './deployed-job.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { currentTasksOf, hasEnded, isDone, isLive, isLost } from './task-predicates.js';

export function planJob(board: ServiceBoard): void {
  for (const slot of board.sortedSlots()) {
    const isPartOfRun = board.isGlobal || slot.order < sizeOf(board).TotalCompletions;
    for (const task of slot.tasks) {
      // Finished tasks of earlier runs stay in the history of their slots.
      if (!isOfRun(board, task)) board.desire(task, hasEnded(task) && isPartOfRun ? 'shutdown' : 'remove');
    }
  }
  planDrains(board);
  if (board.isGlobal) planNodes(board);
  else planCompletions(board);
}

export function isHalted({ haltedRevisionId, revisionId }: Readonly<Service>): boolean {
  return haltedRevisionId === revisionId;
}

/** True for a job whose tasks have all ended, and whose next one is about to be created. */
export function isBetweenTurns(view: ClusterView, job: Readonly<Service>): boolean {
  const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = job.spec.Mode?.ReplicatedJob ?? {};
  if (job.spec.Mode?.ReplicatedJob === undefined || isHalted(job) || MaxConcurrent === 0) return false;
  const run = currentTasksOf(view, job);
  return run.every(hasEnded) && new Set(run.map(({ slot }) => slot)).size < TotalCompletions;
}

/**
 * Runs instead of the other planners for a job that its deployment has abandoned. Shuts down every unfinished task,
 * except those that their node may already have started.
 */
export function planHaltedJob(board: ServiceBoard): void {
  for (const task of board.tasks().filter((each) => isWanted(each) && !isDone(each))) {
    const mayRun = task.desiredState !== 'ready' && compareTaskStates(task.status.state, 'ready') >= 0;
    if (!mayRun || hasEnded(task) || isLost(board.input.view, task)) board.desire(task, 'shutdown');
  }
}

/** Runs up to `MaxConcurrent` tasks at once, until every slot has had its task. Slots begin at 0, as in Docker. */
function planCompletions(board: ServiceBoard): void {
  const { MaxConcurrent, TotalCompletions } = sizeOf(board);
  const taken = new Set<number>();
  let active = 0;
  for (const slot of board.sortedSlots()) {
    if (!hasItsTask(board, slot)) continue;
    taken.add(slot.order);
    if (slot.tasks.some((task) => isWanted(task) && !isDone(task))) active += 1;
  }
  // A replicated service that runs on a schedule numbers its slots from 1 as usual, so that they keep their volumes.
  const first = board.service.spec.Mode?.ReplicatedJob === undefined ? 1 : 0;
  for (let slot = first; slot < first + TotalCompletions && active < MaxConcurrent; slot++) {
    if (taken.has(slot)) continue;
    active += 1;
    board.create({ slot, cause: 'create', revisionId: board.service.revisionId });
  }
}

function sizeOf(board: ServiceBoard): { MaxConcurrent: number; TotalCompletions: number } {
  const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } =
    board.run?.size ?? board.service.spec.Mode?.ReplicatedJob ?? {};
  return { MaxConcurrent, TotalCompletions };
}

/** Runs a task on every node that existed when the run began. Nodes that joined later are not part of the run. */
function planNodes(board: ServiceBoard): void {
  const { view } = board.input;
  const begunAtMs = (board.run ?? view.revisions.get(board.service.revisionId))?.createdAtMs ?? 0;
  for (const node of view.nodes.all()) {
    if (node.createdAtMs > begunAtMs || !board.acceptsGlobalTask(node.id)) continue;
    const slot = board.slots.get(node.id);
    if (slot !== undefined && hasItsTask(board, slot)) continue;
    board.create({ slot: 0, nodeId: node.id, cause: 'create', revisionId: board.service.revisionId });
  }
}

/**
 * A task that must leave its node is stopped before its successor starts, so that the two never do the same work at
 * once.
 */
function planDrains(board: ServiceBoard): void {
  for (const slot of board.sortedSlots()) {
    for (const task of slot.tasks.filter((one) => isLive(one) && board.mustLeave(one))) {
      if (mayFinish(board, task)) continue;
      if (!board.isGlobal) {
        board.create({
          slot: task.slot,
          cause: 'drain',
          revisionId: task.revisionId,
          startGate: { afterTask: task.id },
        });
      }
      board.desire(task, 'shutdown');
    }
  }
}

/**
 * Whether the slot needs no new task in this run: it has one that is still wanted, or one that has completed, failed
 * or been rejected.
 */
function hasItsTask(board: ServiceBoard, slot: Slot): boolean {
  return slot.tasks.some(
    (task) =>
      isOfRun(board, task) &&
      (isWanted(task) || ['complete', 'failed', 'rejected'].includes(task.status.state)),
  );
}

function isOfRun(board: ServiceBoard, task: Readonly<Task>): boolean {
  return task.revisionId === board.service.revisionId;
}

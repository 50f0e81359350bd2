/**
 * Deletes records that are no longer needed: stopped tasks beyond the history limit, tasks of removed slots and nodes,
 * stopped tasks of deleted services, and task templates that nothing refers to.
 */
import { isJob, taskHistoryRetentionDefault, type ClusterView, type ServiceId, type Task } from '#libs/model';
import type { Plan, PlanningInput } from './planning.js';
import { restartRules } from './policy.js';
import { pastSpecs } from './rollouts/history.js';
import { isOfRollout, latestRollout } from './rollouts/record.js';
import { requestCounts } from './rollouts/request-counts.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { mayWriteUntilMs } from './single-writer.js';
import { nodeAvailability } from './node-availability.js';
import { endedByItself, hasEnded, isAssigned, isPast } from './task-predicates.js';

export function planReaping(board: ServiceBoard): void {
  const { view } = board.input;
  const chosenLimit = historyLimit(board);
  for (const slot of board.sortedSlots()) {
    const limit = withRoomForEvidence(board, slot, chosenLimit);
    const past = slot.tasks.filter((task) => isPast(view, task));
    const expendable: Readonly<Task>[] = [];
    for (const task of past) {
      const writesUntilMs = mayWriteUntilMs(board.input, task);
      if (writesUntilMs !== undefined) {
        board.wakeAt(writesUntilMs);
        continue;
      }
      const nodeIsGone = task.nodeId !== undefined && nodeAvailability(view, task.nodeId) === 'gone';
      // A task that never had a node is not worth keeping, and would show as `pending` in the history forever.
      const neverRan = !isAssigned(task) && !hasEnded(task);
      if (task.desiredState === 'remove' || (nodeIsGone && !outlivesNode(board, slot, task)) || neverRan)
        board.deleteTask(task);
      else if (!isStillNeeded(board, slot, task)) expendable.push(task);
    }
    const excess = Math.max(0, slot.tasks.length - limit);
    const witness = excess > 0 && limit > 2 ? witnessOfEarlierImage(board, slot) : undefined;
    // Ordered by the log, because creation times may come from different clocks, and the latest crash must stay longest.
    expendable.sort((a, b) => a.version - b.version);
    for (const task of expendable.filter((each) => each !== witness).slice(0, excess)) board.deleteTask(task);
  }
}

/** Finds a task to keep however often the update crashes. Only it shows a rollback which image the previous tag meant. */
function witnessOfEarlierImage(board: ServiceBoard, { tasks }: Slot): Readonly<Task> | undefined {
  const { revisionId, previousRevisionId } = board.service;
  if (board.isJob || revisionId === previousRevisionId) return undefined;
  return tasks.findLast(
    ({ revisionId: own, status }) =>
      own === previousRevisionId && status.state === 'shutdown' && status.container?.image !== undefined,
  );
}

/**
 * Whether to keep a task whose node was removed. Without it, its slot would look empty and its work would be repeated.
 * A failed task of a service that is not a job is not kept, so the slot may try another node.
 */
function outlivesNode(board: ServiceBoard, slot: Slot, task: Readonly<Task>): boolean {
  if (board.isGlobal || !board.isFinished(slot) || board.lastTask(slot)?.id !== task.id) return false;
  return task.status.state === 'complete' || isJob(board.service.spec);
}

function historyLimit(board: ServiceBoard): number {
  const { cluster } = board.input.view;
  const limit = cluster?.spec.Orchestration?.TaskHistoryRetentionLimit ?? taskHistoryRetentionDefault;
  if (limit < 0) return Number.POSITIVE_INFINITY;
  // Restart attempts are counted from the history, so it must be long enough to hold them all.
  const { maxAttempts } = restartRules(board.template);
  return maxAttempts > 0 ? Math.max(limit, maxAttempts + 1) : limit;
}

/** Raises a low history limit during a rollout or deployment, whose verdict is read from the tasks that have ended. */
function withRoomForEvidence(board: ServiceBoard, slot: Slot, limit: number): number {
  const { input, service } = board;
  if (limit >= taskHistoryRetentionDefault || board.run !== undefined) return limit;
  if (slot.tasks.length <= limit || !slot.tasks.some((task) => isPast(input.view, task))) return limit;
  if (input.isBeingDeployed?.(input.view, service)) {
    // Plan the service in every pass, because the end of a deployment does not change the service.
    board.waitsForOtherService = true;
    return taskHistoryRetentionDefault;
  }
  const isJudged =
    !board.isJob && latestRollout(service).state === 'running' && slot.tasks.some(endedByItself);
  return isJudged ? taskHistoryRetentionDefault : limit;
}

function isStillNeeded(board: ServiceBoard, slot: Slot, task: Readonly<Task>): boolean {
  if (board.isFinished(slot) && slot.tasks.at(-1)?.id === task.id) return true;
  if (slot.tasks.some((other) => other.startGate?.afterTask === task.id && other.desiredState === 'ready'))
    return true;
  // The failures of a rollout are counted from its tasks.
  return endedByItself(task) && isOfRollout(board, task) && latestRollout(board.service).state === 'running';
}

/** Stops and deletes the tasks of a deleted service, and deletes its templates and history. */
export function planOrphans(input: PlanningInput, deleted: ServiceId): Plan {
  const { view } = input;
  const changes: Plan['changes'] = [];
  let wakeAtMs = Infinity;
  for (const task of view.tasksOfService(deleted)) {
    const removed = { ...task, desiredState: 'remove' } as const;
    const writesUntilMs = mayWriteUntilMs(input, task);
    wakeAtMs = Math.min(wakeAtMs, writesUntilMs ?? Infinity);
    if (isPast(view, removed) && writesUntilMs === undefined)
      changes.push({ op: 'delete', table: 'tasks', id: task.id });
    else if (task.desiredState !== 'remove') {
      changes.push({ op: 'patch', table: 'tasks', id: task.id, fields: { desiredState: 'remove' } });
    }
  }
  for (const { id } of pastSpecs.where(view, 'service', deleted)) changes.push(pastSpecs.delete(id));
  if (requestCounts.rows(view).get(deleted) !== undefined) changes.push(requestCounts.delete(deleted));
  changes.push(...planUnusedRevisions(view, deleted));
  return wakeAtMs === Infinity ? { changes } : { changes, wakeAtMs };
}

/** Deletes the templates that neither the service nor any task refers to. */
export function planUnusedRevisions(view: ClusterView, serviceId: ServiceId): Plan['changes'] {
  const service = view.services.get(serviceId);
  let used: Set<string> | undefined;
  return view.revisionsOfService(serviceId).flatMap(({ id }) => {
    if (service?.revisionId === id || service?.previousRevisionId === id) return [];
    used ??= new Set(view.tasksOfService(serviceId).map(({ revisionId }) => revisionId));
    return used.has(id) ? [] : [{ op: 'delete', table: 'revisions', id }];
  });
}

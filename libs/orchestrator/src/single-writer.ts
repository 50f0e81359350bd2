/**
 * Prevents two tasks from writing to the same data at once. Unless its service asks for start-first and has no
 * exclusive volumes, a task with a writable mount starts only after its predecessors have exited or their nodes are
 * down. Every planner creates such a task with the desired state `ready`, and only the start gate releases it, so the
 * rule holds however one task comes to follow another.
 *
 * A task's predecessors are the other writers in its slot, and any stopping writer of the same data that has no
 * successor in its own slot. That happens when a service is removed, a slot is scaled away, or a global service leaves
 * a node. Start-first lets a task overlap only with tasks of its own service.
 */
import { isExclusive, isJob, isWanted, type ClusterView, type Service, type Task } from '#libs/model';
import { isBetweenTurns, isHalted } from './job.js';
import { nodeAvailability } from './node-availability.js';
import { stopGraceMs } from './policy.js';
import type { PlanningInput } from './planning.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { isStoppingWriter } from './stopping-writers.js';
import {
  dataMountsOf,
  dependsOnNode,
  fixedVolumesOf,
  hasSharedData,
  isWriter,
  writeSameData,
} from './task-data.js';
import { hasEnded, holdsAnonymousVolumes, isAssigned, isLive } from './task-predicates.js';
import { ownTime } from './term.js';
import { promotions } from './volumes/standbys.js';
import { servicesMounting } from './volumes/volume-users.js';

/** Time for a removed node to learn of its removal, and for SIGKILL to take effect. */
const removalMarginMs = 5_000;

/** A task with a writable mount that was told to stop, but has not exited yet. */
export interface Departure {
  task: Readonly<Task>;
  /** Returns all tasks of the writer's slot. */
  slotTasks(): readonly Readonly<Task>[];
}

/** `boards` are the services planned in this pass. They include stops that are not in the store yet. */
export function findDepartures(
  view: ClusterView,
  stored: readonly Readonly<Task>[],
  boards: readonly ServiceBoard[],
): Departure[] {
  const planned = new Set(boards.map(({ service }) => service.id));
  const found: Departure[] = stored
    .filter(({ serviceId }) => !planned.has(serviceId))
    .map((task) => ({ task, slotTasks: () => storedSlotOf(view, task) }));
  for (const board of boards) {
    for (const { tasks } of board.sortedSlots())
      for (const task of tasks)
        if (!isWanted(task) && isStoppingWriter(view, task)) found.push({ task, slotTasks: () => tasks });
  }
  return found.sort((a, b) => (a.task.id < b.task.id ? -1 : 1));
}

function storedSlotOf(view: ClusterView, task: Readonly<Task>): readonly Readonly<Task>[] {
  const service = view.services.get(task.serviceId);
  if (service === undefined) return [];
  const isGlobal = (service.spec.Mode?.Global ?? service.spec.Mode?.GlobalJob) !== undefined;
  return view
    .tasksOfService(service.id)
    .filter((other) => (isGlobal ? other.nodeId === task.nodeId : other.slot === task.slot));
}

/** A task that must exit before this one may start, if there is one. */
export function findPredecessor(
  board: ServiceBoard,
  slot: Slot,
  task: Readonly<Task>,
  departures: () => readonly Departure[],
): Readonly<Task> | undefined {
  const { view } = board.input;
  // Wait for a task that holds the replica's anonymous volumes only if it was told to stop. While it is still wanted,
  // the update order decides whether the two overlap.
  const holder = slot.tasks.find(
    (other) =>
      !isWanted(other) &&
      holdsAnonymousVolumes(other) &&
      (task.nodeId ?? other.nodeId) === other.nodeId &&
      mayWrite(board, other, task),
  );
  if (holder !== undefined || !isWriter(view, task)) return holder;
  const mayOverlap = !board.isSingleWriter(task);
  const inSlot = slot.tasks.find(
    (other) => !mayOverlap && other.id !== task.id && mayWrite(board, other, task) && isWriter(view, other),
  );
  if (inSlot !== undefined) return inSlot;
  const job = findEarlierTurn(board, task) ?? findRivalJob(board, task);
  if (job !== undefined) return job;
  const own = dataMountsOf(view, task);
  // A replica that a rollback adds waits for the version that declared its data exclusive.
  const { order, state } = board.service.rollouts?.at(-1) ?? {};
  if (order === 'stop-first' && state === 'running' && task.cause === 'scale') {
    const sole = board
      .tasks()
      .find(
        (other) =>
          !board.isCurrent(other) &&
          mayWrite(board, other, task) &&
          writeSameData(dataMountsOf(view, other), own),
      );
    if (sole !== undefined) return sole;
  }
  return departures().find(({ task: other, slotTasks }) => {
    if (mayOverlap && other.serviceId === task.serviceId) return false;
    const shared = dataMountsOf(view, other).filter((mount) => writeSameData([mount], own));
    if (shared.length === 0 || !mayWrite(board, other, task)) return false;
    // Waiting for a task on a down node ends once the successor is placed. Skipping the search below keeps this cheap
    // when many tasks are lost.
    if (nodeAvailability(view, other.nodeId!) === 'down') return true;
    const taken = slotTasks()
      .filter(isWanted)
      .flatMap((next) =>
        dataMountsOf(view, next).filter((mount) => next.nodeId === other.nodeId || !dependsOnNode(mount)),
      );
    return shared.some((mount) => !writeSameData([mount], taken));
  })?.task;
}

/** The task's named volumes that one of their writers declares exclusive, each with those writers. */
function exclusiveWritersOf(view: ClusterView, task: Readonly<Task>): Readonly<Service>[][] {
  return dataMountsOf(view, task).flatMap(({ localVolume: volume, isWritable }) => {
    if (volume === undefined || !isWritable) return [];
    const writers = servicesMounting(view, volume).filter(({ spec }) =>
      fixedVolumesOf(spec.TaskTemplate).get(volume),
    );
    return writers.some(({ spec }) => isExclusive(spec)) ? [writers] : [];
  });
}

const isOfJob = ({ spec }: Readonly<Service>, { run }: Readonly<Task>): boolean =>
  isJob(spec) || run !== undefined;

/** A job's replicas take turns on exclusive data, in the order of their slots. All exist meanwhile, so the job never looks finished. */
function findEarlierTurn(board: ServiceBoard, task: Readonly<Task>): Readonly<Task> | undefined {
  const { service, input } = board;
  if (!isOfJob(service, task) || board.isGlobal) return undefined;
  const isDeclared = isExclusive(service.spec) && hasSharedData(service.spec.TaskTemplate);
  if (!isDeclared && exclusiveWritersOf(input.view, task).length === 0) return undefined;
  return board
    .tasks()
    .find(
      (other) =>
        other.slot !== task.slot &&
        (mayWrite(board, other, task) || (isLive(other) && other.slot < task.slot)),
    );
}

/**
 * Another service's job or scheduled run that writes to one of the task's exclusive volumes. A job waits for any of them. A
 * job may need a service to finish, so that waits only in a rollback, or for a job that a deployment has given up.
 */
function findRivalJob(board: ServiceBoard, task: Readonly<Task>): Readonly<Task> | undefined {
  const { service, input } = board;
  const { kind, state } = service.rollouts?.at(-1) ?? {};
  const isBroughtBack =
    kind === 'rollback' && state === 'running' && (task.cause === 'create' || task.cause === 'scale');
  const waitsForAny = isBroughtBack || isOfJob(service, task);
  // Between two turns of a job, the next one is still held, or has yet to be created.
  const isNext = (other: Readonly<Task>): boolean =>
    !isOfJob(service, task) &&
    (isLive(other)
      ? other.cause === 'create' && other.waitsFor === undefined
      : isBetweenTurns(input.view, input.view.services.get(other.serviceId)!));
  return exclusiveWritersOf(input.view, task)
    .flat()
    .filter((each) => each.id !== service.id && (waitsForAny || isHalted(each)))
    .flatMap((each) => input.view.tasksOfService(each.id).filter((other) => isOfJob(each, other)))
    .find(
      (other) =>
        (task.nodeId ?? other.nodeId) === other.nodeId && (mayWrite(board, other, task) || isNext(other)),
    );
}

function mayWrite(board: ServiceBoard, other: Readonly<Task>, successor: Readonly<Task>): boolean {
  const { view } = board.input;
  if (hasEnded(other) || other.desiredState === 'ready') return false;
  if (!isAssigned(other) || other.nodeId === undefined) return isLive(other);
  switch (nodeAvailability(view, other.nodeId)) {
    case 'down':
      // Count the old task as a writer until the successor is placed, because its node may come back before then with
      // the task still running.
      return !isAssigned(successor);
    case 'gone': {
      const untilMs = mayWriteUntilMs(board.input, other);
      if (untilMs !== undefined) board.wakeAt(untilMs);
      return untilMs !== undefined;
    }
    default:
      return true;
  }
}

/**
 * A node that is removed while it runs stops its writers, but can no longer report their exit. They count as running until their stop
 * grace period is over. Returns undefined after that, and for all other tasks.
 */
export function mayWriteUntilMs(input: PlanningInput, task: Readonly<Task>): number | undefined {
  const { view, nowMs } = input;
  if (hasEnded(task) || task.nodeId === undefined || view.nodes.get(task.nodeId) !== undefined)
    return undefined;
  if (!isAssigned(task) || !isWriter(view, task) || hasFailedOver(view, task)) return undefined;
  const graceMs = stopGraceMs(view.revisions.get(task.revisionId)?.taskTemplate);
  const untilMs =
    (isWanted(task) ? nowMs : ownTime(input, task, task.updatedAtMs)) + graceMs + removalMarginMs;
  return untilMs > nowMs ? untilMs : undefined;
}

/** True if the task's volumes have failed over. It no longer writes: its lease ended, or a user said that the node is off. */
function hasFailedOver(view: ClusterView, task: Readonly<Task>): boolean {
  return [...promotions.rows(view).all()].some(
    ({ loss, from, volumes, version, doneVersion = version }) =>
      loss !== undefined &&
      from.id === task.nodeId &&
      doneVersion > task.version &&
      dataMountsOf(view, task).some(({ localVolume = '' }) => volumes.includes(localVolume)),
  );
}

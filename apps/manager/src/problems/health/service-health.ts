/** Works out from a service's tasks why it is not running, for `enxame status` and `enxame why`. Pure. */
import {
  failureOf,
  groupBy,
  isJob,
  isTerminal,
  isWanted,
  memoized,
  type ClusterView,
  type Node,
  type Service,
  type ServiceHealth,
  type Task,
  type TaskTrouble,
} from '#libs/model';
import {
  hasLostLease,
  isAwayFromHome,
  isHalted,
  lastRunOf,
  localVolumesOf,
  nodesMeantFor,
  restsBetweenRuns,
  rolloutWaitOf,
  taskErrorOf,
  takesRequests,
} from '#libs/orchestrator';
import { placementRules, whyNodeRefuses } from '#libs/scheduler';
import { aftermathMs } from '#libs/status';
import { byHostname } from '../../objects/nodes/node.presenter.js';
import { isUndoneJob } from '../../releases/deployments/deployment-table.js';
import { scheduleNotes } from '../../scheduling/cron/schedule-health.js';

/** A replica is in a crash loop after this many exits within the window, until it has stayed up for a while. */
const crashLoop = { exits: 3, windowMs: 5 * 60_000, recoveredAfterMs: 60_000, steadyAfterMs: 20_000 };
/** Limited because explaining a node requires a pass over its tasks. */
const nodesExplainedMax = 10;

/** The tasks of one replica, oldest first. */
type Slot = Readonly<Task>[];

export function serviceHealth(view: ClusterView, service: Readonly<Service>, nowMs: number): ServiceHealth {
  const { tasks, ...health } = assessService(view, service, nowMs);
  return { ...health, tasks: tasks.map((task) => troubleOf(view, service, task, nowMs)) };
}

/** Like `serviceHealth`, but returns the troubled tasks as raw store objects. */
export function assessService(
  view: ClusterView,
  service: Readonly<Service>,
  nowMs: number,
): Omit<ServiceHealth, 'tasks'> & { tasks: Readonly<Task>[] } {
  const slots = slotsOf(view, service);
  const live = slots.flatMap((slot) => slot.filter(isLive));
  const finished = slots.filter((slot) => !willRun(slot));
  // Prefer the current revision, because a slot's newest task may belong to an update that was rolled back.
  const lastOf = (slot: Slot) =>
    slot.findLast((task) => task.revisionId === service.revisionId) ?? slot.at(-1)!;
  const abandoned = finished.filter((slot) => isAbandoned(view, service, lastOf(slot)));
  const completed = new Set(finished.filter((slot) => lastOf(slot).status.state === 'complete'));
  for (const slot of abandoned) completed.delete(slot);
  const looping = slots.filter((slot) => willRun(slot) && isCrashLooping(service, slot, nowMs));
  // In a paused update, also check slots that are up: with start-first, the old task runs next to the one that failed.
  const isPaused = service.updateStatus?.state.endsWith('paused') === true;
  const down = slots.filter((slot) => willRun(slot) && (isPaused || !slot.some(isUp)));
  const exit = [...abandoned, ...looping, ...down.map(sinceLastRun)]
    .flatMap((slot) => lastExit(service, slot) ?? [])
    .sort((a, b) => b.status.atMs - a.status.atMs)[0];
  const unplaced = live.find(({ status }) => status.state === 'pending' && status.error);
  // After a failure, the starting replacement adds no information, so report it only if it cannot be placed or is
  // held back.
  const waiting =
    unplaced ?? live.find((task) => !isUp(task) && (exit === undefined || task.waitsFor !== undefined));
  const onlyNode = onlyNodeOf(view, service, live);
  const noNode = live.length + abandoned.length === 0 ? whyNoNode(view, service) : undefined;
  const lostNode = noNode
    ? nodesMeantFor(view, service).find(isLost)
    : abandoned.length + looping.length > 0
      ? undefined
      : lostNodeOf(view, down, unplaced);
  const rolloutWait = rolloutWaitOf(view, service);
  const unsteady = looping.filter((slot) => isOnlyJustUp(slot, nowMs)).length;
  const isUpdating = ['updating', 'rollback_started'].includes(service.updateStatus?.state ?? '');
  return {
    name: service.spec.Name,
    ...(restsBetweenRuns(view, service)
      ? { isScheduled: true, scheduleNotes: scheduleNotes(view, service, nowMs) }
      : isUndoneJob(view, service) && { isUndone: true }),
    completed: completed.size,
    abandoned: abandoned.length,
    isCrashLooping: looping.length > 0,
    ...(unsteady > 0 && { unsteady }),
    ...(isUpdating && { duringUpdate: missingDuringUpdate(down, nowMs) }),
    ...(onlyNode === undefined ? {} : { onlyNode }),
    ...(lostNode && { lostNode: lostNode.description.hostname }),
    ...(noNode && { noNode }),
    ...(rolloutWait && { rolloutWait }),
    tasks: [exit, waiting].filter((task) => task !== undefined),
  };
}

const isLive = (task: Readonly<Task>): boolean => isWanted(task) && !isTerminal(task.status.state);
const isUp = (task: Readonly<Task>): boolean => isWanted(task) && task.status.state === 'running';
const hasFailed = ({ status }: Readonly<Task>): boolean =>
  status.state === 'failed' || status.state === 'rejected';
export const hasExited = (task: Readonly<Task>): boolean =>
  hasFailed(task) || task.status.state === 'complete';

/** An ended task that is still wanted is waiting for its restart, unless it has completed a job. */
function willRun(slot: Slot): boolean {
  return slot.some(
    (task) => isWanted(task) && !(task.desiredState === 'complete' && task.status.state === 'complete'),
  );
}

function isGlobal({ spec }: Readonly<Service>): boolean {
  return spec.Mode?.Global !== undefined || spec.Mode?.GlobalJob !== undefined;
}

function slotsOf(view: ClusterView, service: Readonly<Service>): Slot[] {
  const run = lastRunOf(view, service.id)?.number;
  const tasks = view.tasksOfService(service.id).filter((task) => {
    if (task.run !== run || task.desiredState === 'remove') return false;
    // Each run of a job has its own revision, and only the current run counts.
    if (isJob(service.spec) && task.revisionId !== service.revisionId) return false;
    // Skip the tasks that a halt has stopped, because they would hide the failure that led to it.
    return !task.isHalted || hasExited(task);
  });
  const slots = groupBy(tasks, (task) => (isGlobal(service) ? task.nodeId : task.slot));
  return [...slots.values()].map((slot) => slot.sort((a, b) => a.createdAtMs - b.createdAtMs));
}

function isAbandoned(view: ClusterView, service: Readonly<Service>, last: Readonly<Task>): boolean {
  const isMissed =
    hasFailed(last) || last.isFinal || (hasExited(last) && (takesRequests(view, service) || last.isHalted));
  if (!isMissed || last.revisionId !== service.revisionId) return false;
  if (service.spec.Mode?.Global === undefined) return true;
  // A global service is not meant to run on a node that is down, drained or excluded by a constraint.
  const node = last.nodeId === undefined ? undefined : view.nodes.get(last.nodeId);
  return node !== undefined && whyNodeRefuses(view, last, node) === undefined;
}

/**
 * True if the task's revision is current or still wanted. A scheduled run keeps its revision through updates, and so
 * does a replica that the update has not reached yet.
 */
function isInUse(service: Readonly<Service>, slot: Slot, { revisionId }: Readonly<Task>): boolean {
  return (
    revisionId === service.revisionId || slot.some((task) => isWanted(task) && task.revisionId === revisionId)
  );
}

function isCrashLooping(service: Readonly<Service>, slot: Slot, nowMs: number): boolean {
  const agesMs = slot
    .filter((task) => isInUse(service, slot, task) && hasExited(task))
    .filter((task) => failureOf(task.status)?.kind !== 'machine-restart' && !hasLostLease(task))
    .map(({ status }) => nowMs - status.atMs)
    .filter((ageMs) => ageMs < crashLoop.windowMs);
  return agesMs.length >= crashLoop.exits && Math.min(...agesMs) < crashLoop.recoveredAfterMs;
}

function isOnlyJustUp(slot: Slot, nowMs: number): boolean {
  const up = slot.filter(isUp);
  return up.length > 0 && up.every(({ status }) => nowMs - status.atMs < crashLoop.steadyAfterMs);
}

/** A replica counts as being replaced, rather than lost, while its first task of a new revision is starting. */
function missingDuringUpdate(down: readonly Slot[], nowMs: number): ServiceHealth['duringUpdate'] {
  const agesMs = down.flatMap((slot) => {
    const [last, previous] = [slot.at(-1)!, slot.at(-2)];
    if (!isLive(last) || previous?.revisionId === last.revisionId) return [];
    // The time counts from the first attempt, so that a further update does not hide an outage that goes on.
    const first = slot[slot.slice(0, -1).findLastIndex((task) => mayHaveServed(task)) + 1]!;
    return Math.max(0, nowMs - first.createdAtMs);
  });
  return { lost: down.length - agesMs.length, replacingMs: agesMs.length === 0 ? 0 : Math.min(...agesMs) };
}

function mayHaveServed({ status }: Readonly<Task>): boolean {
  return status.upMs !== undefined || status.state === 'running' || status.state === 'orphaned';
}

/**
 * Drops the tasks up to the last one that was given up while it ran, as on a lost node. Exits before that do not
 * explain why the slot is down now.
 */
function sinceLastRun(slot: Slot): Slot {
  return slot.slice(slot.findLastIndex((task) => !isWanted(task) && task.status.state === 'running') + 1);
}

/** Returns the last task to end among the revisions in use. Undefined if that task was stopped instead of exiting. */
function lastExit(service: Readonly<Service>, slot: Slot): Readonly<Task> | undefined {
  const last = slot.findLast((task) => isInUse(service, slot, task) && isTerminal(task.status.state));
  return last !== undefined && hasExited(last) ? last : undefined;
}

const isLost = ({ status }: Readonly<Node>): boolean =>
  status.state !== 'ready' || status.stopping !== undefined;
const lostNodes = memoized((nodes: ClusterView['nodes']) =>
  [...nodes.all()].filter(isLost).slice(0, nodesExplainedMax),
);

/**
 * Returns the unavailable node that a missing replica last ran on, or that would accept the task that no other node
 * accepts.
 */
function lostNodeOf(
  view: ClusterView,
  down: readonly Slot[],
  unplaced: Readonly<Task> | undefined,
): Readonly<Node> | undefined {
  for (const slot of down) {
    const node = view.nodes.get(slot.at(slot.at(-1)!.cause === 'drain' ? -2 : -1)?.nodeId ?? '');
    if (node !== undefined && isLost(node)) return node;
  }
  if (unplaced === undefined) return undefined;
  // Use the revision's age for a scheduled run, because each run has a new task but the same problem.
  const { createdAtMs } = (unplaced.run !== undefined && view.revisions.get(unplaced.revisionId)) || unplaced;
  return lostNodes(view.nodes).find((node) => {
    const there = { ...unplaced, nodeId: node.id };
    if (localVolumesOf(view, unplaced).some((volume) => isAwayFromHome(view, there, volume))) return false;
    const hasUsedIt = view.tasksOfService(unplaced.serviceId).some(({ nodeId }) => nodeId === node.id);
    if (!hasUsedIt && createdAtMs > node.updatedAtMs + aftermathMs) return false;
    const { stopping: _over, ...status } = node.status;
    return whyNodeRefuses(view, unplaced, { ...node, status: { ...status, state: 'ready' } }) === undefined;
  });
}

/**
 * Explains why no node accepts a global service. It then has no task and wants none, so its count of 0/0 would look
 * healthy.
 */
function whyNoNode(view: ClusterView, service: Readonly<Service>): ServiceHealth['noNode'] {
  if (service.spec.Mode?.Global === undefined || isHalted(service) || !takesRequests(view, service))
    return undefined;
  const task = { serviceId: service.id, revisionId: service.revisionId };
  if (nodesMeantFor(view, service).some((node) => whyNodeRefuses(view, task, node) === undefined))
    return undefined;
  return refusalsOf(view, task, firstNodes(view));
}

function refusalsOf(
  view: ClusterView,
  task: Parameters<typeof whyNodeRefuses>[1],
  nodes: readonly Readonly<Node>[],
) {
  return nodes.flatMap((node) => {
    const reason = whyNodeRefuses(view, task, node)?.reason;
    return reason === undefined ? [] : [{ hostname: node.description.hostname, reason }];
  });
}

function onlyNodeOf(view: ClusterView, service: Readonly<Service>, live: Slot): string | undefined {
  const [first] = live;
  if (first?.nodeId === undefined || live.length < 2 || isGlobal(service) || isJob(service.spec))
    return undefined;
  if (first.run !== undefined || placementRules(view, service.spec).packs) return undefined;
  if (!live.every((task) => isUp(task) && task.nodeId === first.nodeId)) return undefined;
  // Do not suggest spreading replicas with volumes, because a move would separate them from their data.
  if (first.status.container?.hasAnonymousVolumes) return undefined;
  if (service.spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Type }) => Type === 'volume'))
    return undefined;
  const others = firstNodes(view).filter(({ id }) => id !== first.nodeId);
  const canSpread = others.some((node) => whyNodeRefuses(view, first, node) === undefined);
  return canSpread ? view.nodes.get(first.nodeId)?.description.hostname : undefined;
}

function firstNodes(view: ClusterView): Readonly<Node>[] {
  const nodes = [];
  for (const node of view.nodes.all()) if (nodes.push(node) === nodesExplainedMax) break;
  return nodes.sort(byHostname);
}

export function troubleOf(
  view: ClusterView,
  service: Readonly<Service>,
  task: Readonly<Task>,
  nowMs: number,
): TaskTrouble {
  const { state, atMs, container, failure } = task.status;
  const error = taskErrorOf(view, task) ?? (isWanted(task) ? task.waitsFor : undefined);
  const node = task.nodeId === undefined ? undefined : view.nodes.get(task.nodeId);
  const candidates = state !== 'pending' ? [] : node === undefined ? firstNodes(view) : [node];
  const refusals = refusalsOf(view, task, candidates);
  return {
    name: isGlobal(service) ? service.spec.Name : `${service.spec.Name}.${task.slot}`,
    state,
    sinceMs: Math.max(nowMs - atMs, 0),
    ...(node === undefined ? {} : { node: { id: node.id, hostname: node.description.hostname } }),
    ...(error ? { error } : {}),
    ...(failure && { failure }),
    ...(container === undefined ? {} : { containerId: container.id }),
    ...(refusals.length === 0 ? {} : { refusals }),
  };
}

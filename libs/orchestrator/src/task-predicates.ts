/** Predicates on tasks that several planners share. */
import {
  failureOf,
  isTerminal,
  isWanted,
  leaseEnded,
  type ClusterView,
  type Service,
  type Task,
} from '#libs/model';
import { nodeAvailability } from './node-availability.js';

export function hasEnded(task: Readonly<Task>): boolean {
  return isTerminal(task.status.state);
}

/** True for a task that ended because of its machine, not because of its program. */
export function wasInterrupted({ status }: Readonly<Task>): boolean {
  const kind = failureOf(status)?.kind;
  return kind === 'machine-restart' || kind === 'container-lost';
}

/** True for a task that its node killed, because the standby of its volumes might have taken over. */
export function hasLostLease({ status }: Readonly<Task>): boolean {
  return status.state === 'failed' && status.error?.includes(leaseEnded) === true;
}

/** False for a task that was asked to stop or went down with its machine: neither is a failure of its version. */
export function endedByItself(task: Readonly<Task>): boolean {
  const { state } = task.status;
  return (state === 'failed' && !wasInterrupted(task)) || state === 'rejected' || state === 'complete';
}

/** True for a job's task that has completed. Such a task is left alone, whatever happens to its node. */
export function isDone(task: Readonly<Task>): boolean {
  return task.desiredState === 'complete' && task.status.state === 'complete';
}

export function isLive(task: Readonly<Task>): boolean {
  return isWanted(task) && !hasEnded(task);
}

export const runs = (task: Readonly<Task>): boolean => isWanted(task) && task.status.state === 'running';

export const liveTasksOf = (view: ClusterView, { id }: Readonly<Service>): Readonly<Task>[] =>
  view.tasksOfService(id).filter(isLive);

export const runningTasksOf = (view: ClusterView, { id }: Readonly<Service>): Readonly<Task>[] =>
  view.tasksOfService(id).filter(runs);

export const currentTasksOf = (view: ClusterView, { id, revisionId }: Readonly<Service>): Readonly<Task>[] =>
  view.tasksOfService(id).filter((task) => task.revisionId === revisionId);

/** True for a task that a node may know of. */
export function isAssigned(task: Readonly<Task>): boolean {
  return task.nodeId !== undefined && task.status.state !== 'new' && task.status.state !== 'pending';
}

/** True when the scheduler has looked for a node and found none. */
export function isUnplaceable(task: Readonly<Task>): boolean {
  return task.status.state === 'pending' && task.status.error !== undefined && task.status.error !== '';
}

/** True if the task replaces one whose node was drained or lost, and no other node can take it. */
export function isDisplaced(task: Readonly<Task>): boolean {
  return task.cause === 'drain' && isUnplaceable(task);
}

/** True if the task's node is down or removed, so that its last reported status may be stale. */
export function isLost(view: ClusterView, task: Readonly<Task>): boolean {
  if (task.nodeId === undefined) return false;
  const availability = nodeAvailability(view, task.nodeId);
  return availability === 'gone' || availability === 'down';
}

/** True for a task that has not ended, and that its node may have started. */
export function mayBeRunning({ desiredState, status }: Readonly<Task>): boolean {
  return status.state === 'ready' ? desiredState !== 'ready' : ['starting', 'running'].includes(status.state);
}

/** True if the task's node is down, and may have started the task. */
export function mayRunUnseen(view: ClusterView, task: Readonly<Task>): boolean {
  return mayBeRunning(task) && task.nodeId !== undefined && nodeAvailability(view, task.nodeId) === 'down';
}

/** True if the task can no longer be running, as far as the cluster can know. */
export function isPast(view: ClusterView, task: Readonly<Task>): boolean {
  return !isWanted(task) && (hasEnded(task) || !isAssigned(task) || isLost(view, task));
}

/** True once the task's node has created its container, and with it its volumes. */
export function wasPrepared({ status }: Readonly<Task>): boolean {
  return (
    status.container !== undefined || ['ready', 'starting', 'running', 'complete'].includes(status.state)
  );
}

/** True while the task's container may write to anonymous volumes that the replica's next task inherits. */
export function holdsAnonymousVolumes(task: Readonly<Task>): boolean {
  return task.status.container?.hasAnonymousVolumes === true && !hasEnded(task);
}

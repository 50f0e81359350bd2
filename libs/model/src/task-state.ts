/**
 * SwarmKit's task states. A task's observed and desired states only move forward through them. The numbers give the
 * order, and are the same as SwarmKit's for compatibility with tools that use them.
 */
export const taskStateOrder = {
  new: 0,
  pending: 64,
  assigned: 192,
  accepted: 256,
  preparing: 320,
  ready: 384,
  starting: 448,
  running: 512,
  complete: 576,
  shutdown: 640,
  failed: 704,
  rejected: 768,
  remove: 800,
  orphaned: 832,
} as const;

export type TaskState = keyof typeof taskStateOrder;

/** States that the orchestrator may ask for. `remove`: shutdown, then deletion of the record. */
export type DesiredState = 'ready' | 'running' | 'complete' | 'shutdown' | 'remove';

/** Writer of an observed state. Each state has exactly one. */
export type TaskStepOwner = 'orchestrator' | 'allocator' | 'scheduler' | 'agent' | 'dispatcher';

export const taskStateOwner = {
  new: 'orchestrator',
  pending: 'allocator',
  assigned: 'scheduler',
  accepted: 'agent',
  preparing: 'agent',
  ready: 'agent',
  starting: 'agent',
  running: 'agent',
  complete: 'agent',
  shutdown: 'agent',
  failed: 'agent',
  rejected: 'agent',
  remove: 'orchestrator',
  orphaned: 'dispatcher',
} as const satisfies Record<TaskState, TaskStepOwner>;

/** True while the orchestrator wants a task to run now or soon. */
export function isWanted({ desiredState }: { readonly desiredState: DesiredState }): boolean {
  return desiredState === 'ready' || desiredState === 'running' || desiredState === 'complete';
}

/** True if a task in `state` has ended and will never run again. */
export function isTerminal(state: TaskState): boolean {
  return taskStateOrder[state] > taskStateOrder.running;
}

/** Negative, zero or positive as `a` comes before, is, or comes after `b`. */
export function compareTaskStates(a: TaskState, b: TaskState): number {
  return taskStateOrder[a] - taskStateOrder[b];
}

/** True when an observed state may follow another: only forward, and never after the task has ended. */
export function mayFollow(next: TaskState, current: TaskState): boolean {
  return !isTerminal(current) && taskStateOrder[next] > taskStateOrder[current];
}

import { Reconciler } from '#libs/concurrency';
import type { FaultDomain, TaskId } from '#libs/model';
import type { TaskDependencies } from './dependencies.js';

/** Returns the loop that runs a task's steps in the task's own fault domain, and retries them after an error. */
export function taskLoop(
  deps: TaskDependencies,
  id: TaskId,
  { isClosed, run }: { isClosed(): boolean; run(): Promise<void> },
): Reconciler {
  const domain: FaultDomain = {
    kind: 'task',
    name: id,
    isOpen: () => !isClosed(),
    faulted: () => deps.faulted(id),
  };
  return new Reconciler({
    name: `task ${id}`,
    run: () => deps.faults.contain(domain, run),
    retryMs: { first: 1_000, max: 1_000 },
    failed: (error) => {
      // If a fault closed the controller, the fault is already logged and `faulted` has replaced the controller.
      if (!isClosed())
        deps.log('error', 'cannot move a task to its next state; retrying', { task: id, error });
    },
    nowMs: deps.nowMs,
  });
}

/**
 * The tasks of the whole cluster that have a writable mount and were told to stop, but have not exited. Kept up to date change by
 * change, so that a new task finds its predecessors in other services without a search.
 */
import { isWanted, type AppliedChange, type ClusterView, type Task, type TaskId } from '#libs/model';
import { isWriter, mayHaveData } from './task-data.js';
import { hasEnded, isAssigned } from './task-predicates.js';

export class StoppingWriters {
  readonly #ids = new Set<TaskId>();

  static of(view: ClusterView): StoppingWriters {
    const writers = new StoppingWriters();
    for (const _ of writers.findInSteps(view));
    return writers;
  }

  /** Scans the cluster incrementally, and yields after each service that has mounts. */
  *findInSteps(view: ClusterView): Generator<void, void> {
    for (const id of view.serviceIds()) {
      if (!view.revisionsOfService(id).some(mayHaveData)) continue;
      for (const task of view.tasksOfService(id)) this.#note(view, task);
      yield;
    }
  }

  /** `view` shows the store after the changes. */
  follow(view: ClusterView, changes: readonly AppliedChange[]): void {
    for (const change of changes) {
      if (change.table === 'services' && change.after === undefined) {
        for (const task of view.tasksOfService(change.id)) this.#note(view, task);
      } else if (change.table === 'tasks') {
        if (change.after === undefined) this.#ids.delete(change.id);
        else if (!isWanted(change.after) || this.#ids.has(change.id)) this.#note(view, change.after);
      }
    }
  }

  tasks(view: ClusterView): Readonly<Task>[] {
    return [...this.#ids].sort().flatMap((id) => view.tasks.get(id) ?? []);
  }

  #note(view: ClusterView, task: Readonly<Task>): void {
    if (isStoppingWriter(view, task)) this.#ids.add(task.id);
    else this.#ids.delete(task.id);
  }
}

export function isStoppingWriter(view: ClusterView, task: Readonly<Task>): boolean {
  if (hasEnded(task) || !isAssigned(task)) return false;
  return (!isWanted(task) || view.services.get(task.serviceId) === undefined) && isWriter(view, task);
}

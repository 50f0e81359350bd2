/**
 * The items that are specific to one node: its tasks, and the objects that at least one of them refers to. The cost of
 * a task change does not depend on the number of other tasks.
 */
import type { AssignmentItem, TaskId } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { keyOf, type ItemKey } from './assignment-items.js';

/** A revision, a secret or a config. */
interface ReferredItem {
  source: AssignmentItem;
  /** How many of the node's tasks need the item. */
  users: number;
}

export class OwnItems {
  /** Keyed by ID, which is unique across all objects of a cluster. */
  readonly #referred = new Map<string, ReferredItem>();
  /** The task items themselves are not kept, because that would duplicate millions of tasks in the leader's memory. */
  readonly #tasks = new Map<TaskId, readonly ReferredItem[]>();

  /**
   * Updates the changed tasks. `itemsOf` returns a task's item followed by the items that it refers to, or nothing if
   * the task is no longer on the node. Returns the items to send, and the keys of the items to remove.
   */
  change(
    tasks: Iterable<TaskId>,
    itemsOf: (taskId: TaskId) => readonly AssignmentItem[],
  ): { told: AssignmentItem[]; gone: ItemKey[] } {
    const told: AssignmentItem[] = [];
    const gone: ItemKey[] = [];
    const left: ReferredItem[] = [];
    for (const taskId of tasks) {
      const before = this.#tasks.get(taskId);
      if (before !== undefined) left.push(...before);
      const [task, ...referred] = itemsOf(taskId);
      if (task === undefined) {
        if (this.#tasks.delete(taskId)) gone.push(`task:${taskId}`);
        continue;
      }
      told.push(task);
      const used = referred.map((source) => this.#use(source, told));
      this.#tasks.set(taskId, used);
    }
    // Release items last, because another task may now need what one task no longer does.
    for (const item of left) {
      if (--item.users > 0) continue;
      this.#referred.delete(item.source.id);
      gone.push(keyOf(item.source));
    }
    return { told, gone };
  }

  #use(source: AssignmentItem, told: AssignmentItem[]): ReferredItem {
    let item = this.#referred.get(source.id);
    if (item === undefined) this.#referred.set(source.id, (item = { source, users: 0 }));
    // The comparison is cheap, because most of an item consists of store objects, which keep their identity while
    // unchanged.
    if (item.users === 0 || !isDeepStrictEqual(item.source, source)) told.push(source);
    item.source = source;
    item.users++;
    return item;
  }
}

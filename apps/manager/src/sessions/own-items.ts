/**
 * What a node is told for itself alone: its tasks, and what they refer to as long as one of them does. A change of a task costs the same
 * however many others there are.
 */
import type { AssignmentItem, TaskId } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { keyOf, type ItemKey } from './assignment-items.js';

/** A revision, a secret or a config. */
interface ReferredItem {
  source: AssignmentItem;
  /** How many of the node's tasks need it. */
  users: number;
}

export class OwnItems {
  /** By id, which no two objects of a cluster share. */
  readonly #referred = new Map<string, ReferredItem>();
  /** The tasks themselves are not kept: the leader would have millions of them twice. */
  readonly #tasks = new Map<TaskId, readonly ReferredItem[]>();

  /**
   * Brings changed tasks up to date. `itemsOf`: a task, then what it refers to; nothing for one that is the node's no more. Returns what the node
   * is to be told, and what it needs no more.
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
    // At the end: what one task needs no more another may need now.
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
    // Most of it is the store's own objects, which are the same as long as nothing changes.
    if (item.users === 0 || !isDeepStrictEqual(item.source, source)) told.push(source);
    item.source = source;
    item.users++;
    return item;
  }
}

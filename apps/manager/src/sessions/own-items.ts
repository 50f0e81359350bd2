/**
 * What a node is told for itself alone: its tasks, and what they refer to as long as one of them does. A change of a task costs the same
 * however many others there are.
 */
import type { AssignmentItem, TaskId } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { keyOf, type ItemKey } from './assignment-items.js';

interface OwnItem {
  source: AssignmentItem;
  /** How many of the node's tasks need it. */
  users: number;
}

export class OwnItems {
  /** By id, which no two objects of a cluster share. */
  readonly #items = new Map<string, OwnItem>();
  readonly #tasks = new Map<TaskId, readonly OwnItem[]>();

  /**
   * Brings tasks up to date. `itemsOf`: a task with what it refers to; nothing for one that is the node's no more. Returns what the node is to
   * be told, and what it needs no more.
   */
  change(
    tasks: Iterable<TaskId>,
    itemsOf: (taskId: TaskId) => readonly AssignmentItem[],
  ): { told: AssignmentItem[]; gone: ItemKey[] } {
    const told: AssignmentItem[] = [];
    const left: OwnItem[] = [];
    for (const taskId of tasks) {
      left.push(...(this.#tasks.get(taskId) ?? []));
      const items = itemsOf(taskId).map((source) => this.#use(source, told));
      if (items.length === 0) this.#tasks.delete(taskId);
      else this.#tasks.set(taskId, items);
    }
    // At the end: what one task needs no more another may need now.
    const gone = left.filter((item) => --item.users === 0).map(({ source }) => source);
    for (const { id } of gone) this.#items.delete(id);
    return { told, gone: gone.map(keyOf) };
  }

  #use(source: AssignmentItem, told: AssignmentItem[]): OwnItem {
    let item = this.#items.get(source.id);
    if (item === undefined) this.#items.set(source.id, (item = { source, users: 0 }));
    // Most of it is the store's own objects, which are the same as long as nothing changes.
    if (item.users === 0 || !isDeepStrictEqual(item.source, source)) told.push(source);
    item.source = source;
    item.users++;
    return item;
  }
}

/** The items that nodes share, each encoded once, when it is first asked for, with what changed of it last. */
import { changeOf, type AssignmentItem } from '#libs/model';
import { assignmentFields } from '#libs/rpc';
import type { ItemKey } from './assignment-items.js';
import { itemField } from './wire.js';

export interface SharedItem {
  readonly source: AssignmentItem;
  /** The item as a field of an assignment. */
  readonly put: Buffer;
  /** Its latest changes, oldest first, as far as each can be told without the whole item. */
  readonly changes: readonly Buffer[];
}

const changesMax = 8;

/** A new leader begins with all items of the cluster at once: it has no time to encode them then. */
class EncodedLater implements SharedItem {
  readonly changes = [];
  #put: Buffer | undefined;

  constructor(readonly source: AssignmentItem) {}

  get put(): Buffer {
    return (this.#put ??= itemField(this.source));
  }
}

export class SharedItems {
  readonly #items = new Map<ItemKey, SharedItem>();

  get(key: ItemKey): SharedItem | undefined {
    return this.#items.get(key);
  }

  keys(): Iterable<ItemKey> {
    return this.#items.keys();
  }

  /** `item`: undefined when there is none any more. False: that is what was known. */
  set(key: ItemKey, item: AssignmentItem | undefined): boolean {
    const before = this.#items.get(key);
    if (item === undefined) return this.#items.delete(key);
    if (before === undefined) {
      this.#items.set(key, new EncodedLater(item));
      return true;
    }
    const put = itemField(item);
    if (before.put.equals(put)) return false;
    const change = changeOf(before.source, item);
    const changes =
      change === undefined
        ? []
        : [
            ...before.changes.slice(1 - changesMax),
            assignmentFields({ changes: [Buffer.from(JSON.stringify(change))] }),
          ];
    this.#items.set(key, { source: item, put, changes });
    return true;
  }

  clear(): void {
    this.#items.clear();
  }
}

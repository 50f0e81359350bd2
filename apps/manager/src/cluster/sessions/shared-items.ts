/** The items that nodes share, with their recent changes. Each item is encoded once, on first use. */
import { changeOf, type AssignmentItem } from '#libs/model';
import { assignmentFields } from '#libs/rpc';
import type { ItemKey } from './assignment-items.js';
import { itemField } from './wire.js';

export interface SharedItem {
  readonly source: AssignmentItem;
  /** The item, encoded as a field of an assignment. */
  readonly put: Buffer;
  /** The item's latest changes, oldest first, as far back as each can be sent as a delta. */
  readonly changes: readonly Buffer[];
}

const changesMax = 8;

/** Encodes lazily, because a new leader builds all items of the cluster at once and has no time to encode them then. */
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

  /** `item` is undefined if it no longer exists. Returns false if nothing changed. */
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
}

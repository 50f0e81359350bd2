/**
 * Builds the messages for the members of each topic. A topic logs which of its items changed, in order. A node has read
 * the log up to some position, and is sent the rest. Nodes at the same position get the same bytes, which are encoded
 * once.
 */
import { assignmentFields, packedFields } from '#libs/rpc';
import { splitKey, type ItemKey } from './assignment-items.js';
import type { NodeNeeds, Topic } from './node-needs.js';
import type { SharedItem, SharedItems } from './shared-items.js';

/** Encoded fields of an assignment. */
export interface Fragment {
  readonly puts: readonly Buffer[];
  readonly removes: readonly Buffer[];
}

interface CachedFragment {
  plain: Fragment;
  /** Created for the second reader, because packing for a single reader costs more than it saves. */
  packed?: Fragment;
}

interface Entry {
  key: ItemKey;
  /** True if the item was already in the topic and has changed, rather than being newly added. */
  isChange: boolean;
}

interface TopicLog {
  /** The position of the first entry. */
  from: number;
  entries: Entry[];
  /** Cached by the reader's position. Cleared by every new entry. */
  fragments: Map<number | undefined, CachedFragment>;
}

const entriesMaxDefault = 32 * 1024;
/** Small enough that messages built from these fields have a bounded size. */
const fieldBytesMax = 256 * 1024;
const packedBytesMin = 512;

export class Topics {
  readonly #needs: NodeNeeds;
  readonly #items: SharedItems;
  readonly #entriesMax: number;
  readonly #logs = new Map<Topic, TopicLog>();

  /** `entriesMax` is the number of entries that each topic keeps. When it is exceeded, the older half is dropped. */
  constructor(needs: NodeNeeds, items: SharedItems, entriesMax = entriesMaxDefault) {
    this.#needs = needs;
    this.#items = items;
    this.#entriesMax = entriesMax;
  }

  /**
   * Logs a change for the topic's members. A topic that has no reader yet logs nothing, because a new reader gets all
   * its items.
   */
  note(topic: Topic, entry: Entry): void {
    const log = this.#logs.get(topic);
    if (log === undefined) return;
    log.entries.push(entry);
    log.fragments.clear();
    if (log.entries.length <= this.#entriesMax) return;
    const forgotten = log.entries.length >>> 1;
    log.from += forgotten;
    log.entries = log.entries.slice(forgotten);
  }

  /** Call when an item is removed from the topic. */
  lost(topic: Topic): void {
    this.#logs.get(topic)?.fragments.clear();
  }

  /** Call when a topic has no members. */
  forget(topic: Topic): void {
    this.#logs.delete(topic);
  }

  /** Returns the position after the topic's last entry. */
  endOf(topic: Topic): number {
    const log = this.#logOf(topic);
    return log.from + log.entries.length;
  }

  /** Returns the keys logged since a reader's position, or undefined if those entries have been dropped. */
  unread(topic: Topic, place: number): ItemKey[] | undefined {
    const { from, entries } = this.#logOf(topic);
    return place < from ? undefined : entries.slice(place - from).map(({ key }) => key);
  }

  /** `place` is undefined for a new reader. Returns undefined if the reader is too far behind to continue. */
  read(topic: Topic, place: number | undefined): Fragment | undefined {
    const log = this.#logOf(topic);
    if (place !== undefined && place < log.from) return undefined;
    const cached = log.fragments.get(place);
    if (cached !== undefined) return (cached.packed ??= packed(cached.plain));
    const plain =
      place === undefined
        ? { puts: joined(this.#all(topic)), removes: [] }
        : this.#since(topic, log.entries.slice(place - log.from));
    log.fragments.set(place, { plain });
    return plain;
  }

  #logOf(topic: Topic): TopicLog {
    let log = this.#logs.get(topic);
    if (log === undefined) this.#logs.set(topic, (log = { from: 0, entries: [], fragments: new Map() }));
    return log;
  }

  *#all(topic: Topic): Iterable<Buffer> {
    const keys = this.#needs.contentsOf(topic);
    for (const key of keys ?? this.#items.keys()) {
      const item = this.#items.get(key);
      if (item !== undefined && (keys !== undefined || this.#needs.isIn(topic, key))) yield item.put;
    }
  }

  #since(topic: Topic, entries: readonly Entry[]): Fragment {
    const puts: Buffer[] = [];
    const removes: Buffer[] = [];
    const changes = new Map<ItemKey, number>();
    for (const { key, isChange } of entries)
      changes.set(key, isChange ? (changes.get(key) ?? 0) + 1 : Number.POSITIVE_INFINITY);
    for (const [key, count] of changes) {
      const item = this.#items.get(key);
      // Send a removal only for an item that no longer exists. If it merely left the topic, each member's feed decides
      // whether to remove it.
      if (item === undefined) removes.push(removal(key));
      else if (this.#needs.isIn(topic, key)) puts.push(...shortest(item, count));
    }
    return { puts: joined(puts), removes: joined(removes) };
  }
}

export function removal(key: ItemKey): Buffer {
  return assignmentFields({ remove: [splitKey(key)] });
}

/**
 * Returns the item's deltas or the whole item, whichever is smaller. `count` is the number of changes that the reader
 * has missed.
 */
function shortest({ put, changes }: SharedItem, count: number): readonly Buffer[] {
  if (count > changes.length) return [put];
  const latest = changes.slice(-count);
  return latest.reduce((sum, { length }) => sum + length, 0) < put.length ? latest : [put];
}

function packed({ puts, removes }: Fragment): Fragment {
  const pack = (field: Buffer): Buffer => (field.length < packedBytesMin ? field : packedFields(field));
  return { puts: puts.map(pack), removes: removes.map(pack) };
}

function joined(fields: Iterable<Buffer>): Buffer[] {
  const chunks: Buffer[] = [];
  let open: Buffer[] = [];
  let bytes = 0;
  for (const field of fields) {
    if (bytes > 0 && bytes + field.length > fieldBytesMax) {
      chunks.push(Buffer.concat(open));
      open = [];
      bytes = 0;
    }
    open.push(field);
    bytes += field.length;
  }
  if (bytes > 0) chunks.push(Buffer.concat(open));
  return chunks;
}

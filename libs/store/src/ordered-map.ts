/**
 * An ordered map with string keys that can be copied in constant time. Copies share their pages, and a write copies
 * only the pages on the path to its key. It is a B+tree whose pages are freed when empty and never merged (Johnson and
 * Shasha, "B-trees with inserts and deletes: why free-at-empty is better than merge-at-half", 1993).
 */
import { abbreviate, Page, type Owner } from './page.js';

const pageSizeMax = 32;

/**
 * Collects the entries for building a map in bulk. They may come in any order. For a duplicate key, the last value
 * wins.
 */
export class Entries<V> {
  #keys: string[] = [];
  #values: V[] = [];
  #isAscending = true;

  add(key: string, value: V): void {
    const last = this.#keys.at(-1);
    if (last !== undefined && last >= key) this.#isAscending = false;
    this.#keys.push(key);
    this.#values.push(value);
  }

  ascending(): { keys: string[]; values: V[] } {
    if (!this.#isAscending) {
      const latest = new Map(this.#keys.map((key, at) => [key, this.#values[at] as V]));
      this.#keys = [...latest.keys()].sort();
      this.#values = this.#keys.map((key) => latest.get(key) as V);
      this.#isAscending = true;
    }
    return { keys: this.#keys, values: this.#values };
  }
}

/** At height 0 a page holds values. Above that it holds child pages. */
type AnyPage = Page<unknown>;

export class OrderedMap<V> {
  readonly #owner: Owner | undefined;
  #root: AnyPage;
  #height: number;
  #size: number;

  private constructor(owner: Owner | undefined, root: AnyPage, height: number, size: number) {
    this.#owner = owner;
    this.#root = root;
    this.#height = height;
    this.#size = size;
  }

  static empty<V>(): OrderedMap<V> {
    return new OrderedMap<V>(undefined, new Page(undefined, [], []), 0, 0);
  }

  /** Builds a map in bulk, which is much faster than calling `set` for each entry. */
  static of<V>(entries: Entries<V>): OrderedMap<V> {
    const { keys, values } = entries.ascending();
    let root: AnyPage = new Page(undefined, keys, values);
    let height = 0;
    for (; root.keys.length > pageSizeMax; height++) {
      const pages: AnyPage[] = [];
      for (let from = 0; from < root.keys.length; from += pageSizeMax) {
        const part = <T>(all: readonly T[]): T[] => all.slice(from, from + pageSizeMax);
        pages.push(new Page(undefined, part(root.keys), part(root.items), part(root.abbreviations)));
      }
      root = pageAbove(pages);
    }
    return new OrderedMap<V>(undefined, root, height, keys.length);
  }

  /**
   * Returns a version of the map that this owner may write to. The previous owner must not write again once the map has
   * been copied.
   */
  writableBy(owner: Owner): OrderedMap<V> {
    return this.#owner === owner ? this : new OrderedMap<V>(owner, this.#root, this.#height, this.#size);
  }

  get size(): number {
    return this.#size;
  }

  get(key: string): V | undefined {
    const abbreviation = abbreviate(key);
    let page = this.#root;
    for (let height = this.#height; height > 0; height--)
      page = page.items[page.below(key, abbreviation)] as AnyPage;
    const at = page.find(key, abbreviation);
    return at < 0 ? undefined : (page.items[at] as V);
  }

  set(key: string, value: V): void {
    const root = (this.#root = this.#writable(this.#root));
    this.#setIn(root, this.#height, key, abbreviate(key), value);
    if (root.keys.length <= pageSizeMax) return;
    this.#root = pageAbove([root, root.split()]);
    this.#height++;
  }

  delete(key: string): void {
    this.#root = this.#writable(this.#root);
    this.#deleteIn(this.#root, this.#height, key, abbreviate(key));
    for (; this.#height > 0 && this.#root.items.length === 1; this.#height--)
      this.#root = this.#root.items[0] as AnyPage;
  }

  *keys(): Iterable<string> {
    for (const leaf of leavesOf(this.#root, this.#height)) yield* leaf.keys;
  }

  /** Returns the values in ascending order of key. The result can be iterated repeatedly. */
  all(): Iterable<V> {
    return { [Symbol.iterator]: () => this.#values() };
  }

  toArray(): V[] {
    const found: unknown[] = [];
    for (const leaf of leavesOf(this.#root, this.#height)) found.push(...leaf.items);
    return found as V[];
  }

  /** The values whose keys are `first`, `last` or between them, in ascending order of key. */
  between(first: string, last: string): V[] {
    const found: unknown[] = [];
    visitRange(this.#root, this.#height, first, last, (items, from, end) => {
      for (let at = from; at < end; at++) found.push(items[at]);
    });
    return found as V[];
  }

  /** Counts the values that `between` would return, a page at a time. */
  countBetween(first: string, last: string): number {
    let count = 0;
    visitRange(this.#root, this.#height, first, last, (_, from, end) => (count += Math.max(0, end - from)));
    return count;
  }

  startingWith(prefix: string): V[] {
    return this.between(prefix, prefix + afterEveryKey);
  }

  *#values(): Generator<V, void> {
    for (const leaf of leavesOf(this.#root, this.#height)) for (const value of leaf.items) yield value as V;
  }

  #writable(page: unknown): AnyPage {
    if (this.#owner === undefined) throw new Error('internal error: cannot write to a read-only map');
    return (page as AnyPage).writableBy(this.#owner);
  }

  #setIn(page: AnyPage, height: number, key: string, abbreviation: number, value: V): void {
    if (height > 0) {
      const at = page.below(key, abbreviation);
      const below = (page.items[at] = this.#writable(page.items[at]));
      this.#setIn(below, height - 1, key, abbreviation, value);
      if (below.items.length <= pageSizeMax) return;
      const upper = below.split();
      page.insert(at + 1, upper.keys[0]!, upper);
      return;
    }
    const at = page.find(key, abbreviation);
    if (at >= 0) page.items[at] = value;
    else {
      page.insert(~at, key, value);
      this.#size++;
    }
  }

  #deleteIn(page: AnyPage, height: number, key: string, abbreviation: number): void {
    if (height > 0) {
      const at = page.below(key, abbreviation);
      const below = (page.items[at] = this.#writable(page.items[at]));
      this.#deleteIn(below, height - 1, key, abbreviation);
      if (below.items.length === 0) page.remove(at);
      return;
    }
    const at = page.find(key, abbreviation);
    if (at < 0) return;
    page.remove(at);
    this.#size--;
  }
}

/** U+FFFF is a Unicode noncharacter, so no id contains it. */
export const afterEveryKey = '\uffff';

function pageAbove(pages: AnyPage[]): AnyPage {
  const firstKeys = pages.map(({ keys }) => keys[0]!);
  return new Page(undefined, firstKeys, pages);
}

function* leavesOf(page: AnyPage, height: number): Generator<AnyPage, void> {
  if (height === 0) yield page;
  else for (const below of page.items) yield* leavesOf(below as AnyPage, height - 1);
}

function visitRange(
  page: AnyPage,
  height: number,
  first: string,
  last: string,
  visit: (items: readonly unknown[], from: number, end: number) => void,
): void {
  if (height > 0) {
    const end = page.below(last, abbreviate(last));
    for (let at = page.below(first, abbreviate(first)); at <= end; at++)
      visitRange(page.items[at] as AnyPage, height - 1, first, last, visit);
    return;
  }
  const from = page.find(first, abbreviate(first));
  const to = page.find(last, abbreviate(last));
  visit(page.items, from < 0 ? ~from : from, to < 0 ? ~to : to + 1);
}

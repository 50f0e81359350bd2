/** A page of the B+tree behind `OrderedMap`: keys in ascending order, each with a value or with the page below. */

/** Stands for one set of writes. What it has made, it changes in place; all else it copies first. */
export type Owner = symbol;

/**
 * A key's first four characters as a small integer that sorts as the keys do, or ties. A search compares these, which lie side by side
 * in memory: among millions of ids every look at a string itself is a cache miss.
 */
export function abbreviate(key: string): number {
  let bits = 0;
  let isBeyondLatin = false;
  for (let at = 0; at < 4; at++) {
    const code = at < key.length ? key.charCodeAt(at) : 0;
    isBeyondLatin ||= code > 0xff;
    bits = (bits << 8) | (isBeyondLatin ? 0xff : code);
  }
  return bits ^ (1 << 31);
}

export class Page<Item> {
  /** Keys and abbreviations are replaced, never changed: a copy of the page shares them, as most writes only replace an item. */
  constructor(
    readonly owner: Owner | undefined,
    public keys: readonly string[],
    public items: Item[],
    public abbreviations: readonly number[] = keys.map(abbreviate),
  ) {}

  writableBy(owner: Owner): Page<Item> {
    return this.owner === owner ? this : new Page(owner, this.keys, this.items.slice(), this.abbreviations);
  }

  /** The key's place, or the bitwise complement of where it belongs. By UTF-16 code unit, never by locale: all members order keys alike. */
  find(key: string, abbreviation: number, from = 0): number {
    const { abbreviations, keys } = this;
    let low = from;
    let high = abbreviations.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = abbreviations[middle]!;
      if (other === abbreviation && keys[middle] === key) return middle;
      if (other === abbreviation ? keys[middle]! < key : other < abbreviation) low = middle + 1;
      else high = middle;
    }
    return ~low;
  }

  /** Place of the page below that the key belongs to. Each takes the keys from its own on, the first all lower ones, too. */
  below(key: string, abbreviation: number): number {
    const at = this.find(key, abbreviation, 1);
    return at >= 0 ? at : ~at - 1;
  }

  insert(at: number, key: string, item: Item): void {
    this.keys = this.keys.toSpliced(at, 0, key);
    this.abbreviations = this.abbreviations.toSpliced(at, 0, abbreviate(key));
    this.items = this.items.toSpliced(at, 0, item);
  }

  remove(at: number, count = 1): void {
    this.keys = this.keys.toSpliced(at, count);
    this.abbreviations = this.abbreviations.toSpliced(at, count);
    this.items = this.items.toSpliced(at, count);
  }

  /** Gives away the upper half. */
  split(): Page<Item> {
    const { owner, keys, items, abbreviations } = this;
    const half = keys.length >>> 1;
    this.remove(half, keys.length - half);
    return new Page(owner, keys.slice(half), items.slice(half), abbreviations.slice(half));
  }
}

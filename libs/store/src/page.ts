/** A page of the B+tree behind `OrderedMap`: keys in ascending order, each with a value or a child page. */

/**
 * Identifies one set of writes. An owner modifies the pages that it created in place, and copies any other page first.
 */
export type Owner = symbol;

/**
 * Packs a key's first four characters into a small integer that sorts like the key, except for ties. Searches compare
 * these integers, which are adjacent in memory, because with millions of ids every access to a string is a cache miss.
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
  /**
   * The `keys` and `abbreviations` arrays are replaced, never modified. Copies of the page can then share them, which
   * pays off because most writes only replace an item.
   */
  constructor(
    readonly owner: Owner | undefined,
    public keys: readonly string[],
    public items: Item[],
    public abbreviations: readonly number[] = keys.map(abbreviate),
  ) {}

  writableBy(owner: Owner): Page<Item> {
    return this.owner === owner ? this : new Page(owner, this.keys, this.items.slice(), this.abbreviations);
  }

  /**
   * Returns the key's position, or the bitwise complement of its insertion point. Compares by UTF-16 code unit, never
   * by locale, so that all members order keys the same way.
   */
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

  /**
   * Returns the position of the child page that the key belongs in. Each child covers the keys from its own key on, and
   * the first also covers all lower keys.
   */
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

  /** Moves the upper half into a new page, and returns that page. */
  split(): Page<Item> {
    const { owner, keys, items, abbreviations } = this;
    const half = keys.length >>> 1;
    this.remove(half, keys.length - half);
    return new Page(owner, keys.slice(half), items.slice(half), abbreviations.slice(half));
  }
}

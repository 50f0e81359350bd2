/**
 * Writes JSON with every object's keys in ascending order, directly into a buffer. Snapshots are a large part of the
 * cost of changes in a big cluster, and joining strings would create several times their size in garbage.
 */
const quote = 0x22;
const zero = 0x30;
const backslash = 0x5c;

export class CanonicalWriter {
  #bytes = Buffer.allocUnsafe(1024);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  line(value: unknown): void {
    this.#value(value);
    this.#ascii('\n');
  }

  /** Returns the bytes written since the last call. */
  take(): Buffer {
    const written = Buffer.from(this.#bytes.subarray(0, this.#length));
    this.#length = 0;
    return written;
  }

  #value(value: unknown): void {
    if (typeof value === 'string') this.#string(value);
    else if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) this.#digits(value);
    else if (typeof value !== 'object' || value === null) this.#ascii(JSON.stringify(value ?? null));
    else if (Array.isArray(value)) this.#array(value);
    else this.#object(value as Record<string, unknown>);
  }

  #array(items: readonly unknown[]): void {
    this.#ascii('[');
    for (let at = 0; at < items.length; at++) {
      if (at > 0) this.#ascii(',');
      this.#value(items[at]);
    }
    this.#ascii(']');
  }

  #object(members: Record<string, unknown>): void {
    this.#ascii('{');
    const begin = this.#length;
    for (const { name, label } of namesOf(members)) {
      const member = members[name];
      if (member === undefined) continue;
      if (this.#length > begin) this.#ascii(',');
      this.#copy(label);
      this.#value(member);
    }
    this.#ascii('}');
  }

  #string(text: string): void {
    const bytes = this.#roomFor(text.length + 2);
    let end = this.#length;
    bytes[end++] = quote;
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      const isPlain = code >= 0x20 && code < 0x7f && code !== quote && code !== backslash;
      if (!isPlain) return this.#copy(Buffer.from(JSON.stringify(text)));
      bytes[end++] = code;
    }
    bytes[end++] = quote;
    this.#length = end;
  }

  /**
   * Writes an integer digit by digit. Times in milliseconds exceed V8's small integers, so `String` would format them
   * as floating-point numbers, which is slower.
   */
  #digits(whole: number): void {
    let count = 1;
    for (let bound = 10; bound <= whole; bound *= 10) count++;
    const bytes = this.#roomFor(count);
    for (let rest = whole, at = this.#length + count - 1; at >= this.#length; at--) {
      const tens = Math.floor(rest / 10);
      bytes[at] = zero + (rest - 10 * tens);
      rest = tens;
    }
    this.#length += count;
  }

  #ascii(text: string): void {
    const bytes = this.#roomFor(text.length);
    for (let at = 0; at < text.length; at++) bytes[this.#length++] = text.charCodeAt(at);
  }

  #copy(source: Buffer): void {
    const bytes = this.#roomFor(source.length);
    for (let at = 0; at < source.length; at++) bytes[this.#length++] = source[at]!;
  }

  #roomFor(count: number): Buffer {
    const needed = this.#length + count;
    if (needed > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * needed);
    return this.#bytes;
  }
}

type Names = readonly { name: string; label: Buffer }[];

/**
 * Caches sorted key lists, because the objects of a table have the same keys in the same order. It is indexed by first
 * key and number of keys, and is bounded because users' labels are keys too.
 */
const knownNames = new Map<string, { unsorted: readonly string[]; sorted: Names }[]>();
const firstNamesMax = 1_000;
const namesMax = 32;

function namesOf(value: object): Names {
  const unsorted = Object.keys(value);
  const [first = ''] = unsorted;
  let ofFirst = knownNames.get(first);
  const known = ofFirst?.[unsorted.length];
  if (known?.unsorted.every((name, at) => name === unsorted[at])) return known.sorted;
  const sorted = unsorted
    .toSorted()
    .map((name) => ({ name, label: Buffer.from(`${JSON.stringify(name)}:`) }));
  if (unsorted.length > namesMax) return sorted;
  if (ofFirst === undefined && knownNames.size < firstNamesMax) knownNames.set(first, (ofFirst = []));
  if (ofFirst !== undefined) ofFirst[unsorted.length] = { unsorted, sorted };
  return sorted;
}

/** A YAML value that remembers where it was written. Values are immutable, so aliases and merges share them. */
import type { Position } from '../contract.js';

export interface Origin extends Position {
  /** Relative paths in the value start here. */
  directory: string;
}

export type Entries = ReadonlyMap<string, Value>;

export interface Value {
  /** Every scalar is text, because a variable can stand for a number or a boolean anywhere. */
  readonly data: string | null | readonly Value[] | Entries;
  readonly at: Origin;
  /** Written as a YAML number. File modes need this: `"440"` is octal, but `0440` has become 288. */
  readonly isNumber?: boolean;
  readonly tag?: 'reset' | 'override';
  /** For a service that the file has under `jobs`. */
  readonly isJob?: true;
}

export type Plain = string | null | Plain[] | { [key: string]: Plain };

export function entriesOf(value: Value | undefined): Entries | undefined {
  return value?.data instanceof Map ? value.data : undefined;
}

export function itemsOf(value: Value | undefined): readonly Value[] | undefined {
  return Array.isArray(value?.data) ? value.data : undefined;
}

export function textOf(value: Value | undefined): string | undefined {
  return typeof value?.data === 'string' ? value.data : undefined;
}

export function childOf(value: Value | undefined, key: string): Value | undefined {
  return entriesOf(value)?.get(key);
}

/** A copy of a mapping with one entry replaced, or removed if `child` is undefined. */
export function withChild(value: Value, key: string, child: Value | undefined): Value {
  const data = new Map(entriesOf(value));
  if (child === undefined) data.delete(key);
  else data.set(key, child);
  return { ...value, data };
}

/** A copy of a mapping or list with each child replaced. */
export function mapChildren(value: Value, change: (child: Value, key: string) => Value): Value {
  const [entries, items] = [entriesOf(value), itemsOf(value)];
  if (entries)
    return { ...value, data: new Map([...entries].map(([key, each]) => [key, change(each, key)])) };
  return items ? { ...value, data: items.map((item, index) => change(item, String(index))) } : value;
}

type Literal = string | null | Literal[] | { [key: string]: Literal | undefined };

/** Builds a value that is reported at the line of its short form. Undefined members are left out. */
export function valueOf(literal: Literal, at: Origin): Value {
  if (literal === null || typeof literal === 'string') return { data: literal, at };
  if (Array.isArray(literal)) return { data: literal.map((item) => valueOf(item, at)), at };
  const entries = Object.entries(literal).flatMap(([key, member]) =>
    member === undefined ? [] : [[key, valueOf(member, at)] as const],
  );
  return { data: new Map(entries), at };
}

/** Converts to plain data, without positions and without values tagged `!reset`. */
export function plainOf(value: Value): Plain {
  const [entries, items] = [entriesOf(value), itemsOf(value)];
  if (items) return items.filter(({ tag }) => tag !== 'reset').map(plainOf);
  if (entries === undefined) return value.data as string | null;
  const kept = [...entries].filter(([, child]) => child.tag !== 'reset');
  return Object.fromEntries(kept.map(([key, child]) => [key, plainOf(child)]));
}

/** Formats a path like `services.web.ports[0]`. */
export function pathText(path: readonly (string | number)[]): string {
  return path
    .map((key, index) => (typeof key === 'number' ? `[${key}]` : index > 0 ? `.${key}` : key))
    .join('');
}

/** User text in a message: quoted, on one line and of bounded length. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 80 ? `${text.slice(0, 80)}...` : text);
}

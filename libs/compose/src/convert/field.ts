/**
 * A typed view of one value in a project. It records which keys were read, so that `warnOfUnread` can report every key
 * that the conversion did not handle, except `x-` extensions. Nothing else is dropped silently, even when the schema
 * grows.
 */
import { nanosecondsPerMillisecond, parseBytes, parseDurationMs } from '#libs/model';
import { ComposeError, type Position } from '../contract.js';
import { pathOf } from '../load/model-reader.js';
import type { SourceFiles } from '../load/source-files.js';
import { entriesOf, itemsOf, pathText, quoted, textOf, type Value } from '../load/value.js';
import { whyIgnored } from './keys.js';

export class Field {
  readonly #value: Value | undefined;
  readonly #path: readonly (string | number)[];
  readonly #sources: SourceFiles;
  #isHook = false;
  readonly #children = new Map<string | number, Field>();
  #isSkipped = false;
  /** For a missing key, the position of its mapping. */
  readonly at: Position;

  constructor(
    value: Value | undefined,
    path: readonly (string | number)[],
    at: Position,
    sources: SourceFiles,
  ) {
    this.#value = value;
    this.#path = value?.isJob ? ['jobs', ...path.slice(1)] : path;
    this.#sources = sources;
    const { file, line } = value?.at ?? at;
    this.at = { file, line };
  }

  get key(): string {
    return String(this.#path.at(-1));
  }

  get isSet(): boolean {
    return this.#value !== undefined && this.#value.data !== null;
  }

  /** True for a service that the file has under `jobs`. */
  get isJob(): boolean {
    return this.#value?.isJob === true;
  }

  /** The directory of the file that has the value. */
  get directory(): string | undefined {
    return this.#value?.at.directory;
  }

  /** True for a `pre_start` hook, which has the keys of a service. */
  get isHook(): boolean {
    return this.#isHook;
  }

  /** Returns this value in the place of its service, so that a warning about a key that both have is given once. */
  asHookOf(service: Field): Field {
    this.skip();
    const hook = new Field(this.#value, service.#path, this.at, this.#sources);
    hook.#isHook = true;
    return hook;
  }

  /** Whether the key is in the file, even without a value. */
  get isDeclared(): boolean {
    return this.#value !== undefined;
  }

  get(key: string | number): Field {
    let child = this.#children.get(key);
    if (child === undefined) {
      const value = typeof key === 'number' ? itemsOf(this.#value)?.[key] : entriesOf(this.#value)?.get(key);
      child = new Field(value, [...this.#path, key], this.at, this.#sources);
      this.#children.set(key, child);
    }
    return child;
  }

  /** The items of a list, or the values of a mapping. */
  children(): Field[] {
    return this.#keys().map((key) => this.get(key));
  }

  /** Also undefined for an empty string, which is what an unset variable expands to. */
  text(): string | undefined {
    return textOf(this.#value) || undefined;
  }

  /** A variable in the value, or in one below it, that is not set and has no default. */
  unsetVariable(): string | undefined {
    const search = (value: Value): string | undefined =>
      this.#sources.unsetAt(value.at) ??
      [...(entriesOf(value)?.values() ?? itemsOf(value) ?? [])].map(search).find(Boolean);
    return this.#value && search(this.#value);
  }

  required(): string {
    return this.text() ?? this.fail('a value is required');
  }

  /** `"A=b"` or, without a value, `"A"`. */
  assignment(): string {
    return this.isSet ? `${this.key}=${this.text() ?? ''}` : this.key;
  }

  texts(): string[] {
    return this.children().map((child) => child.text() ?? '');
  }

  mapping(): Record<string, string> {
    return Object.fromEntries(this.children().map((child) => [child.key, child.text() ?? '']));
  }

  /** Returns the value as an absolute path on the user's machine. */
  path(): string {
    this.required();
    return pathOf(this.#value as Value);
  }

  oneOf<const Word extends string>(...words: Word[]): Word | undefined {
    return this.#parse(`one of ${words.join(', ')}`, (text) =>
      words.find((word) => word === text.toLowerCase()),
    );
  }

  flag(): boolean | undefined {
    return this.#parse('true or false', (text) =>
      /^(true|yes|y|on)$/i.test(text) ? true : /^(false|no|n|off)$/i.test(text) ? false : undefined,
    );
  }

  integer(min = 0, max = Number.MAX_SAFE_INTEGER): number | undefined {
    const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
    return this.#parse(`a whole number ${range}`, (text) => {
      const value = Number(text);
      return Number.isInteger(value) && value >= min && value <= max ? value : undefined;
    });
  }

  number(): number | undefined {
    return this.#parse('a number such as 0.5', (text) =>
      Number(text) >= 0 && Number(text) < 1e6 ? Number(text) : undefined,
    );
  }

  bytes(): number | undefined {
    return this.#parse('a size such as 512m', parseBytes);
  }

  nanoseconds(): number | undefined {
    const milliseconds = this.#parse('a duration such as 30s or 1m30s', parseDurationMs);
    return milliseconds === undefined ? undefined : milliseconds * nanosecondsPerMillisecond;
  }

  fileMode(): number | undefined {
    if (this.#value?.isNumber) return this.integer(0, 0o7777);
    return this.#parse('a file mode such as 0440', (text) =>
      /^(0o?)?[0-7]{1,4}$/.test(text) ? Number.parseInt(text.replace('o', ''), 8) : undefined,
    );
  }

  fail(message: string): never {
    throw new ComposeError(this.at, `${pathText(this.#path)}: ${message}`);
  }

  warn(message: string): void {
    this.#sources.warn(this.at, `${pathText(this.#path)}: ${message}`);
  }

  /** Marks the key as handled, because it needs no conversion or was converted as a whole. */
  skip(): void {
    this.#isSkipped = true;
  }

  /** Warns if the key is set. */
  ignore(reason: string): void {
    this.skip();
    if (this.isSet) this.warn(`ignored: ${reason}`);
  }

  warnOfUnread(): void {
    if (this.#isSkipped) return;
    for (const key of this.#keys()) {
      const child = this.#children.get(key);
      if (child !== undefined) child.warnOfUnread();
      else if (!String(key).startsWith('x-'))
        this.get(key).ignore(whyIgnored([...this.#path, key]) ?? 'not supported in a cluster');
    }
  }

  #keys(): (string | number)[] {
    return [...(entriesOf(this.#value)?.keys() ?? itemsOf(this.#value)?.keys() ?? [])];
  }

  #parse<T>(expected: string, parse: (text: string) => T | undefined): T | undefined {
    const text = this.text()?.trim();
    if (!text) return undefined;
    return parse(text) ?? this.fail(`expected ${expected}, but found ${quoted(text)}`);
  }
}

/**
 * Leaves out undefined members and empty lists, as Go's `omitempty` does. Managers compare task templates member by member, so
 * a spec must have exactly the members that the docker CLI sends.
 */
export function compact<T extends object>(members: T): T {
  const kept = Object.entries(members).filter(
    ([, member]) => member !== undefined && !(Array.isArray(member) && member.length === 0),
  );
  return Object.fromEntries(kept) as T;
}

/** Like `compact`, but returns undefined if no member is left. */
export function unlessEmpty<T extends object>(members: T): T | undefined {
  const kept = compact(members);
  return Object.keys(kept).length === 0 ? undefined : kept;
}

export function byText<T>(keyOf: (item: T) => string | undefined): (a: T, b: T) => number {
  return (a, b) => {
    const [first = '', second = ''] = [keyOf(a), keyOf(b)];
    return first < second ? -1 : Number(first > second);
  };
}

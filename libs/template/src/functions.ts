/**
 * The functions that every template has: Go's built-ins and SwarmKit's `join`. The evaluator implements `and` and `or`.
 */
import { quoted, sprintf } from './printf.js';
import { isMap, isTrue, Struct, textOf, typeOf, type Value } from './values.js';

export type TemplateFunction = (...values: Value[]) => Value;

function fail(message: string): never {
  throw new Error(message);
}

function sizeOf(value: Value | undefined): bigint {
  if (typeof value === 'string') return BigInt(Buffer.byteLength(value));
  if (Array.isArray(value)) return BigInt(value.length);
  return value !== undefined && isMap(value)
    ? BigInt(value.size)
    : fail(`len of type ${typeOf(value ?? null)}`);
}

function indexed(value: Value, key: Value): Value {
  if (isMap(value)) {
    if (typeof key !== 'string') return fail(`value has type ${typeOf(key)}; should be string`);
    return value.get(key) ?? '';
  }
  if (!Array.isArray(value) && typeof value !== 'string')
    return fail(`can't index item of type ${typeOf(value)}`);
  if (typeof key !== 'bigint') return fail(`cannot index slice/array with type ${typeOf(key)}`);
  const items: readonly Value[] = typeof value === 'string' ? [...Buffer.from(value)].map(BigInt) : value;
  return items[Number(key)] ?? fail(`error calling index: index out of range: ${key}`);
}

function sliced(value: Value, ...bounds: Value[]): Value {
  const [from = 0n, to = sizeOf(value)] = bounds;
  if (typeof value !== 'string' && !Array.isArray(value))
    return fail(`can't slice item of type ${typeOf(value)}`);
  if (typeof from !== 'bigint' || typeof to !== 'bigint' || from < 0n || to < from || to > sizeOf(value)) {
    return fail(`error calling slice: index out of range: ${textOf(bounds as Value[])}`);
  }
  if (typeof value === 'string')
    return Buffer.from(value).subarray(Number(from), Number(to)).toString('utf8');
  return (value as readonly Value[]).slice(Number(from), Number(to));
}

function isLess(a: Value, b: Value): boolean {
  if (typeof a !== typeof b || !['string', 'bigint', 'number'].includes(typeof a)) {
    return fail('incompatible types for comparison');
  }
  return (a as string) < (b as string);
}

function isEqual(a: Value, b: Value): boolean {
  if (a === null || b === null) return a === b;
  if (typeof a !== typeof b || typeof a === 'object') return fail('incompatible types for comparison');
  return a === b;
}

function equalToAny(first: Value | undefined, ...others: Value[]): boolean {
  if (first === undefined || others.length === 0) return fail('missing argument for comparison');
  return others.some((other) => isEqual(first, other));
}

/** Like fmt.Sprint: adds a space between two values if neither is a string. */
function printed(values: readonly Value[]): string {
  return values
    .map((value, index) => {
      const before = values[index - 1];
      const apart = before !== undefined && typeof before !== 'string' && typeof value !== 'string';
      return (apart ? ' ' : '') + textOf(value);
    })
    .join('');
}

function escapedAll(
  values: readonly Value[],
  pattern: RegExp,
  escapes: Readonly<Record<string, string>>,
): string {
  return printed(values).replace(pattern, (character) => escapes[character] ?? character);
}

const htmlEscapes = { '<': '&lt;', '>': '&gt;', '&': '&amp;', "'": '&#39;', '"': '&#34;', '\0': '\uFFFD' };
const scriptEscapes = {
  '\\': '\\\\',
  "'": "\\'",
  '"': '\\"',
  '<': '\\u003C',
  '>': '\\u003E',
  '&': '\\u0026',
  '=': '\\u003D',
  '\n': '\\u000A',
  '\r': '\\u000D',
  '\t': '\\u0009',
};

export const commonFunctions: Readonly<Record<string, TemplateFunction>> = {
  not: (value = null) => !isTrue(value),
  len: (value) => sizeOf(value),
  index: (value = null, ...keys) => keys.reduce<Value>(indexed, value),
  slice: (value = null, ...bounds) => sliced(value, ...bounds),
  print: (...values) => printed(values),
  println: (...values) => `${values.map(textOf).join(' ')}\n`,
  printf: (format = null, ...values) =>
    typeof format === 'string'
      ? sprintf(format, values)
      : fail(`wrong type for value; expected string; got ${typeOf(format)}`),
  html: (...values) => escapedAll(values, /[<>&'"\0]/g, htmlEscapes),
  js: (...values) => escapedAll(values, /[\\'"<>&=\n\r\t]/g, scriptEscapes),
  urlquery: (...values) =>
    encodeURIComponent(printed(values))
      .replace(/[!'()*]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`)
      .replaceAll('%20', '+'),
  eq: (first, ...others) => equalToAny(first, ...others),
  ne: (a = null, b = null) => !isEqual(a, b),
  lt: (a = null, b = null) => isLess(a, b),
  le: (a = null, b = null) => isLess(a, b) || isEqual(a, b),
  gt: (a = null, b = null) => !isLess(a, b) && !isEqual(a, b),
  ge: (a = null, b = null) => !isLess(a, b),
  join: (separator = null, ...texts) => texts.map(textOf).join(textOf(separator)),
  call: (value = null) =>
    fail(value instanceof Struct ? 'non-function of type struct' : `non-function ${quoted(textOf(value))}`),
};

/** The Go values that a template can use. Integers are bigint, and floats are number. */
export type Value =
  | string
  | bigint
  | number
  | boolean
  | null
  | Struct
  | ReadonlyMap<string, Value>
  | readonly Value[];

/** A Go struct: an unknown field is an error, while an unknown key of a map is empty. */
export class Struct {
  readonly fields: ReadonlyMap<string, Value>;

  constructor(fields: Readonly<Record<string, Value>>) {
    this.fields = new Map(Object.entries(fields));
  }
}

export function isMap(value: Value): value is ReadonlyMap<string, Value> {
  return value instanceof Map;
}

export function isTrue(value: Value): boolean {
  if (Array.isArray(value)) return value.length > 0;
  if (isMap(value)) return value.size > 0;
  return value instanceof Struct || Boolean(value);
}

export function sortedEntries(map: ReadonlyMap<string, Value>): [string, Value][] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** The value's Go type, as messages name it. */
export function typeOf(value: Value): string {
  if (value === null) return '<nil>';
  if (typeof value === 'bigint') return 'int';
  if (typeof value === 'number') return 'float64';
  if (typeof value === 'boolean') return 'bool';
  if (typeof value === 'string') return 'string';
  if (Array.isArray(value)) return '[]string';
  return isMap(value) ? 'map[string]string' : 'struct';
}

/** As a template prints it: like `%v`, except that nil is `<no value>`. */
export function textOf(value: Value): string {
  if (value === null) return '<no value>';
  if (typeof value === 'number') return floatText(value);
  if (Array.isArray(value)) return `[${value.map(textOf).join(' ')}]`;
  if (isMap(value)) {
    return `map[${sortedEntries(value)
      .map(([name, member]) => `${name}:${textOf(member)}`)
      .join(' ')}]`;
  }
  if (value instanceof Struct) return `{${[...value.fields.values()].map(textOf).join(' ')}}`;
  return String(value);
}

/** Like `%g`, with the fewest digits that identify the number. */
export function floatText(value: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'NaN' : value > 0 ? '+Inf' : '-Inf';
  const exponent = value === 0 ? 0 : Math.floor(Math.log10(Math.abs(value)));
  return exponent < -4 || exponent >= 21 ? goExponent(value.toExponential()) : String(value);
}

/** Pads the exponent to two digits, as Go does. */
export function goExponent(text: string): string {
  return text.replace(/e([+-])(\d)$/, 'e$10$2');
}

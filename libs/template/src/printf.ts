/** Go's fmt.Sprintf for template values, including its output for mismatched verbs and arguments. */
import { floatText, goExponent, textOf, typeOf, type Value } from './values.js';

const widthMax = 10_000;
const verbPattern = /%([-+# 0]*)(\*|\d+)?(?:\.(\*|\d+)?)?([\s\S])?/gu;

interface Format {
  flags: string;
  width: number;
  precision: number | undefined;
}

export function sprintf(format: string, values: readonly Value[]): string {
  let used = 0;
  const numberOf = (text: string | undefined): number | undefined => {
    if (text !== '*') return text === undefined ? undefined : Math.min(Number(text), widthMax);
    const value = values[used++];
    return typeof value === 'bigint' ? Math.min(Number(value), widthMax) : undefined;
  };
  const text = format.replace(verbPattern, (whole, flags: string, width, precision, verb?: string) => {
    if (verb === undefined) return '%!(NOVERB)';
    if (verb === '%') return '%';
    const shape: Format = {
      flags,
      width: numberOf(width) ?? 0,
      precision: whole.includes('.') ? (numberOf(precision) ?? 0) : undefined,
    };
    if (used >= values.length) return `%!${verb}(MISSING)`;
    return padded(formatted(verb, values[used++] as Value, shape), shape, verb);
  });
  const extra = values
    .slice(used)
    .map((value) => (value === null ? '<nil>' : `${typeOf(value)}=${textOf(value)}`));
  return extra.length === 0 ? text : `${text}%!(EXTRA ${extra.join(', ')})`;
}

function padded(text: string, { flags, width }: Format, verb: string): string {
  const missing = width - [...text].length;
  if (missing <= 0) return text;
  if (flags.includes('-')) return text + ' '.repeat(missing);
  if (!flags.includes('0') || 'sqv'.includes(verb)) return ' '.repeat(missing) + text;
  const [, sign = '', rest = ''] = /^([+-]?)([\s\S]*)$/.exec(text) ?? [];
  return sign + '0'.repeat(missing) + rest;
}

function formatted(verb: string, value: Value, format: Format): string {
  if (verb === 'T') return typeOf(value);
  if (verb === 'v') return value === null ? '<nil>' : textOf(value);
  const text =
    typeof value === 'string'
      ? stringText(verb, value, format)
      : typeof value === 'bigint'
        ? integerText(verb, value, format)
        : typeof value === 'number'
          ? floatVerb(verb, value, format)
          : typeof value === 'boolean' && verb === 't'
            ? String(value)
            : Array.isArray(value)
              ? `[${value.map((member) => formatted(verb, member, format)).join(' ')}]`
              : undefined;
  if (text !== undefined) return text;
  return value === null ? `%!${verb}(<nil>)` : `%!${verb}(${typeOf(value)}=${textOf(value)})`;
}

function stringText(verb: string, value: string, { flags, precision }: Format): string | undefined {
  const cut = precision === undefined ? value : [...value].slice(0, precision).join('');
  switch (verb) {
    case 's':
      return cut;
    case 'q':
      return flags.includes('#') && !/[`\p{Cc}]/u.test(cut) ? `\`${cut}\`` : quoted(cut);
    case 'x':
    case 'X': {
      const hex = Buffer.from(cut).toString('hex');
      const spaced = flags.includes(' ') ? hex.replace(/..(?=.)/g, '$& ') : hex;
      return verb === 'x' ? spaced : spaced.toUpperCase();
    }
    default:
      return undefined;
  }
}

function integerText(verb: string, value: bigint, { flags, precision = 0 }: Format): string | undefined {
  const bases: Readonly<Record<string, [number, string]>> = {
    d: [10, ''],
    b: [2, '0b'],
    o: [8, '0'],
    O: [8, '0o'],
    x: [16, '0x'],
    X: [16, '0X'],
  };
  if (verb === 'c') return String.fromCodePoint(Number(value));
  if (verb === 'q') return `'${quoted(String.fromCodePoint(Number(value))).slice(1, -1)}'`;
  if (verb === 'U') return `U+${value.toString(16).toUpperCase().padStart(4, '0')}`;
  const base = bases[verb];
  if (base === undefined) return undefined;
  const [radix, prefix] = base;
  const digits = (value < 0n ? -value : value).toString(radix).padStart(precision, '0');
  const sign = value < 0n ? '-' : flags.includes('+') ? '+' : flags.includes(' ') ? ' ' : '';
  const shown = verb === 'X' ? digits.toUpperCase() : digits;
  return sign + (flags.includes('#') || verb === 'O' ? prefix : '') + shown;
}

function floatVerb(verb: string, value: number, { flags, precision }: Format): string | undefined {
  const sign = value >= 0 && flags.includes('+') ? '+' : '';
  switch (verb) {
    case 'f':
    case 'F':
      return sign + value.toFixed(Math.min(precision ?? 6, 100));
    case 'e':
    case 'E': {
      const text = goExponent(value.toExponential(Math.min(precision ?? 6, 100)));
      return sign + (verb === 'e' ? text : text.toUpperCase());
    }
    case 'g':
    case 'G':
      return (
        sign +
        (precision === undefined
          ? floatText(value)
          : floatText(Number(value.toPrecision(Math.max(1, Math.min(precision, 100))))))
      );
    default:
      return undefined;
  }
}

/** As Go's strconv.Quote. */
export function quoted(text: string): string {
  const names: Readonly<Record<string, string>> = {
    '"': '\\"',
    '\\': '\\\\',
    '\u0007': '\\a',
    '\b': '\\b',
    '\f': '\\f',
    '\n': '\\n',
    '\r': '\\r',
    '\t': '\\t',
    '\v': '\\v',
  };
  const inside = [...text].map((character) => {
    const named = names[character];
    if (named !== undefined) return named;
    if (!/[\p{C}\p{Zl}\p{Zp}]/u.test(character) && !/[^\S ]/u.test(character)) return character;
    const code = character.codePointAt(0) ?? 0;
    if (code < 0x80) return `\\x${code.toString(16).padStart(2, '0')}`;
    return code < 0x10000
      ? `\\u${code.toString(16).padStart(4, '0')}`
      : `\\U${code.toString(16).padStart(8, '0')}`;
  });
  return `"${inside.join('')}"`;
}

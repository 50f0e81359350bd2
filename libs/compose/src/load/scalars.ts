/**
 * Converts unquoted YAML scalars to the same text as Docker's tools do: `1.50` becomes "1.5" and `010` becomes "8".
 * Keeping the text as typed would be nicer, but containers would get different values than with `docker compose` and
 * `docker stack deploy`.
 */
import type { Value } from './value.js';

const integer = /^([-+]?)(0x[\da-f]+|0o?[0-7]+|0b[01]+|0|[1-9]\d*)$/i;
const float = /^[-+]?(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i;
const utcTime = /^(\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01]))(?:T(\d\d:\d\d:\d\d)Z)?$/;
const numberLengthMax = 100;

export function plainScalar(text: string): Pick<Value, 'data' | 'isNumber'> {
  if (/^(|~|null|Null|NULL)$/.test(text)) return { data: null };
  if (/^(true|True|TRUE|false|False|FALSE)$/.test(text)) return { data: text.toLowerCase() };
  if (text.length > numberLengthMax || !/^[-+.\d]/.test(text)) return { data: text };
  const [, date, time = '00:00:00'] = utcTime.exec(text) ?? [];
  if (date !== undefined) return { data: `${date} ${time} +0000 UTC` };
  const digits = text.replaceAll('_', '');
  const [, sign, magnitude] = integer.exec(digits) ?? [];
  if (magnitude !== undefined) {
    const value = BigInt(magnitude.replace(/^0(?=\d)/, '0o'));
    if (value < 2n ** 64n) return { data: String(sign === '-' ? -value : value), isNumber: true };
  }
  const isFloat = float.test(digits) && Number.isFinite(Number(digits));
  return isFloat ? { data: goFloat(Number(digits)), isNumber: true } : { data: text };
}

/** Formats a float as Go's `%v` does. */
function goFloat(value: number): string {
  const [mantissa, power] = value.toExponential().split('e');
  const exponent = Number(power);
  if (exponent >= -4 && exponent < 6) return String(value);
  return `${mantissa}e${exponent < 0 ? '-' : '+'}${String(Math.abs(exponent)).padStart(2, '0')}`;
}

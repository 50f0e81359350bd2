/** The parsers that labels share, so that a kind of value is written the same way in every label. */
import { invalidArgument } from '../errors.js';
import { parseDurationMs } from '../units.js';
import type { Parser } from './label.js';

export function expected(what: string): never {
  throw invalidArgument(`expected ${what}`);
}

/** Quotes text for a message. Truncates it and replaces the control characters that a terminal would act on. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 80 ? `${text.slice(0, 80)}...` : text).replace(/\p{Cc}/gu, '?');
}

/** Parses a boolean, with the spellings that Go accepts. */
export function flag(text: string): boolean {
  if (/^(?:true|t|1)$/i.test(text)) return true;
  if (/^(?:false|f|0)$/i.test(text)) return false;
  throw invalidArgument(`${quoted(text)} is neither true nor false`);
}

export function integer(min: number, max: number): Parser<number> {
  return (text) => {
    if (/^[+-]?\d{1,19}$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw invalidArgument(`${quoted(text)} is not a whole number from ${min} to ${max}`);
  };
}

export const portNumber = integer(1, 65_535);

export function oneOf<const T extends string>(...choices: T[]): Parser<T> {
  return (text) => {
    const choice = choices.find((each) => each.toLowerCase() === text.toLowerCase());
    if (choice === undefined) throw invalidArgument(`${quoted(text)} is not one of ${choices.join(', ')}`);
    return choice;
  };
}

/** In milliseconds. A plain number means seconds. */
export function duration({ min = '0', max = '' } = {}): Parser<number> {
  const [minMs, maxMs] = [parseDurationMs(min) ?? 0, parseDurationMs(max) ?? Number.POSITIVE_INFINITY];
  const limits = max ? ` from ${min} to ${max},` : minMs > 0 ? ` of at least ${min},` : '';
  return (text) => {
    const ms = parseDurationMs(/^\d+$/.test(text) ? `${text}s` : text);
    if (ms !== undefined && ms >= minMs && ms <= maxMs) return ms;
    throw invalidArgument(
      `${quoted(text)} is not a duration${limits} such as ${minMs > 30_000 ? '' : '30s or '}5m`,
    );
  };
}

/** A list that is separated by commas or spaces. `what` is plural: `service names`. */
export function names(what: string, pattern: RegExp, countMax: number): Parser<readonly string[]> {
  return (text) => {
    const list = text.split(/[\s,]+/).filter(Boolean);
    const isValid = list.length > 0 && list.length <= countMax && list.every((name) => pattern.test(name));
    return isValid ? list : expected(`1 to ${countMax} ${what}, separated by commas`);
  };
}

export const pathBytesMax = 1_024;
const textBytesMax = 8_000;
const utf8 = new TextEncoder();

/** Rejects control characters, because no escaping makes a line break safe in a header. */
export function plainText(text: string): string {
  if (/[\p{Cc}\p{Cs}]/u.test(text)) throw invalidArgument(`${quoted(text)} contains a control character`);
  if (utf8.encode(text).length > textBytesMax)
    throw invalidArgument(`the value is longer than ${textBytesMax} bytes`);
  return text;
}

export function hostName(text: string): string {
  if (/:\d+$/.test(text))
    throw invalidArgument(
      `host ${quoted(text)} must not include a port: the gateway always listens on ports 80 and 443`,
    );
  const plain = text.replace(/\.$/, '');
  const name = /^[ -~]*$/.test(plain) ? plain.toLowerCase() : punycode(plain);
  if (name.length > 253 || !/^(?:\*\.)?(?:[\w-]{1,63}\.)*[\w-]{1,63}$/.test(name))
    throw invalidArgument(`${quoted(text)} is not a host name such as app.example.com or *.example.com`);
  return name;
}

export function addressRange(text: string): string {
  const [, address = '', bits = '0'] = /^([\da-f:.]+)(?:\/(0|[1-9]\d{0,2}))?$/i.exec(text) ?? [];
  const isIpv6 = address.includes(':');
  // Validate IPv4 as the end of an IPv6 address. As a plain host, the URL parser would accept 10.1 or 010.0.0.1.
  const isValid = /[:.]/.test(address) && URL.canParse(`http://[${isIpv6 ? '' : '::'}${address}]`);
  if (!isValid || Number(bits) > (isIpv6 ? 128 : 32))
    throw invalidArgument(`${quoted(text)} is not an IP address or a range such as 10.0.0.0/8`);
  return text.toLowerCase();
}

export function routePath(text: string): string {
  if (!text.startsWith('/')) throw invalidArgument(`path ${quoted(text)} does not start with "/"`);
  if (text.includes('?')) throw invalidArgument(`path ${quoted(text)} must not contain a query string ("?")`);
  if (utf8.encode(text).length > pathBytesMax)
    throw invalidArgument(`the path is longer than ${pathBytesMax} bytes`);
  return plainText(text);
}

/** Returns an empty string if the text is not a valid international domain name. */
function punycode(name: string): string {
  const url = `http://${name}`;
  return !/[\s/\\:@?#]/.test(name) && URL.canParse(url) ? new URL(url).hostname : '';
}

export const orOff =
  <Value>(parse: (text: string) => Value) =>
  (text: string): Value | undefined =>
    text.toLowerCase() === 'off' ? undefined : parse(text);

/** `group:NAME`, or `user:MAIL` with the address in lower case. */
export function principal(given: string): string {
  const text = given.trim();
  if (/^group:[^,\p{C}]{1,200}$/u.test(text)) return text;
  return /^user:[^\s,@]{1,100}@[^\s,@]{1,100}$/.test(text)
    ? text.toLowerCase()
    : expected('group:NAME or user:MAIL');
}

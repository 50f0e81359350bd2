/** Checks of single values from labels. Each returns the value as the model keeps it, or throws `invalid-argument`. */
import { invalidArgument, isEnxameError, parseDurationMs } from '#libs/model';
import { isIP } from 'node:net';
import { domainToASCII } from 'node:url';

export const pathBytesMax = 1_024;
const textBytesMax = 8_000;

export type Parsed<T> = { value: T; error?: undefined } | { value?: undefined; error: string };

/** Turns a refusal into a value, so that one wrong label leaves the others alone. */
export function attempt<T>(parse: () => T): Parsed<T> {
  try {
    return { value: parse() };
  } catch (error) {
    if (isEnxameError(error)) return { error: error.message };
    throw error;
  }
}

/** For messages: short, and without characters that a terminal would act on. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 80 ? `${text.slice(0, 80)}...` : text).replace(/\p{Cc}/gu, '?');
}

/** No escaping makes a line break safe in a header. */
export function plainText(text: string): string {
  if (/[\p{Cc}\p{Cs}]/u.test(text)) throw invalidArgument(`${quoted(text)} contains a control character`);
  if (Buffer.byteLength(text) > textBytesMax)
    throw invalidArgument(`the value is longer than ${textBytesMax} bytes`);
  return text;
}

export function hostName(text: string): string {
  if (/:\d+$/.test(text))
    throw invalidArgument(
      `host ${quoted(text)} must not include a port: the gateway always listens on ports 80 and 443`,
    );
  const plain = text.replace(/\.$/, '');
  const name = /^[ -~]*$/.test(plain) ? plain.toLowerCase() : domainToASCII(plain);
  if (name.length > 253 || !/^(?:\*\.)?(?:[\w-]{1,63}\.)*[\w-]{1,63}$/.test(name))
    throw invalidArgument(`${quoted(text)} is not a host name such as app.example.com or *.example.com`);
  return name;
}

export function routePath(text: string): string {
  if (!text.startsWith('/')) throw invalidArgument(`path ${quoted(text)} does not start with "/"`);
  if (text.includes('?')) throw invalidArgument(`path ${quoted(text)} must not contain a query string ("?")`);
  if (Buffer.byteLength(text) > pathBytesMax)
    throw invalidArgument(`the path is longer than ${pathBytesMax} bytes`);
  return plainText(text);
}

/** Escapes that the text has already stay as they are. */
export function percentEncoded(text: string): string {
  return encodeURI(plainText(text))
    .replace(/%25([0-9a-f]{2})/gi, (_escape, digits: string) => `%${digits.toUpperCase()}`)
    .replaceAll('#', '%23');
}

export function addressRange(text: string): string {
  const [, address = '', bits = '0'] = /^([\da-fA-F:.]+)(?:\/(0|[1-9]\d{0,2}))?$/.exec(text) ?? [];
  const family = isIP(address);
  if (family === 0 || Number(bits) > (family === 4 ? 32 : 128))
    throw invalidArgument(`${quoted(text)} is not an IP address or a range such as 10.0.0.0/8`);
  return text.toLowerCase();
}

/** The name of a header, cookie, query parameter or method. */
export function simpleName(text: string): string {
  if (!/^\w[\w.-]{0,127}$/.test(text))
    throw invalidArgument(`${quoted(text)} is not a valid name: use only letters, digits, "-", "_" and "."`);
  return text;
}

/** As Go reads it. */
export function flag(text: string): boolean {
  if (/^(?:true|t|1)$/i.test(text)) return true;
  if (/^(?:false|f|0)$/i.test(text)) return false;
  throw invalidArgument(`${quoted(text)} is neither true nor false`);
}

export function integer(min: number, max: number): (text: string) => number {
  return (text) => {
    if (/^[+-]?\d{1,19}$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw invalidArgument(`${quoted(text)} is not a whole number from ${min} to ${max}`);
  };
}

export const portNumber = integer(1, 65_535);

export function oneOf<const T extends string>(...choices: T[]): (text: string) => T {
  return (text) => {
    const choice = choices.find((each) => each.toLowerCase() === text.toLowerCase());
    if (choice === undefined) throw invalidArgument(`${quoted(text)} is not one of ${choices.join(', ')}`);
    return choice;
  };
}

export function listOf<T>(parse: (text: string) => T): (text: string) => T[] {
  return (text) => text.split(',').flatMap((each) => (each.trim() === '' ? [] : [parse(each.trim())]));
}

/** In milliseconds. Like Traefik, it takes a plain number as seconds. */
export function duration(text: string): number {
  const ms = parseDurationMs(/^\d+$/.test(text) ? `${text}s` : text) ?? 0;
  if (ms < 1 || ms > 7 * 86_400_000)
    throw invalidArgument(`${quoted(text)} is not a duration from 1ms to 7d, such as 30s`);
  return ms;
}

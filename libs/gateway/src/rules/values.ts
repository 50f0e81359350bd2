/** Checks of single values from labels. Each returns the value as the model keeps it, or throws `invalid-argument`. */
import { invalidArgument, isEnxameError, labelValues } from '#libs/model';

// Traefik's labels take the same values as Enxame's own.
export const {
  addressRange,
  flag,
  hostName,
  integer,
  oneOf,
  pathBytesMax,
  plainText,
  portNumber,
  quoted,
  routePath,
} = labelValues;

export type Parsed<T> = { value: T; error?: undefined } | { value?: undefined; error: string };

/** Returns a validation error as a value, so that one invalid label does not affect the others. */
export function attempt<T>(parse: () => T): Parsed<T> {
  try {
    return { value: parse() };
  } catch (error) {
    if (isEnxameError(error)) return { error: error.message };
    throw error;
  }
}

/** Existing percent escapes are not encoded again. */
export function percentEncoded(text: string): string {
  return encodeURI(plainText(text))
    .replace(/%25([0-9a-f]{2})/gi, (_escape, digits: string) => `%${digits.toUpperCase()}`)
    .replaceAll('#', '%23');
}

/** The name of a header, cookie, query parameter or method. */
export function simpleName(text: string): string {
  if (!/^\w[\w.-]{0,127}$/.test(text))
    throw invalidArgument(`${quoted(text)} is not a valid name: use only letters, digits, "-", "_" and "."`);
  return text;
}

export function listOf<T>(parse: (text: string) => T): (text: string) => T[] {
  return (text) => text.split(',').flatMap((each) => (each.trim() === '' ? [] : [parse(each.trim())]));
}

/** Parses a duration into milliseconds. As in Traefik, a plain number means seconds. */
export const duration = labelValues.duration({ min: '1ms', max: '7d' });

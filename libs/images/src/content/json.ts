/** Reads JSON documents that come from registries and archives. */
import { EnxameError } from '#libs/model';

export type Fields = Record<string, unknown>;

export function isRecord(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Anything but an object has no fields. */
export const fieldsIn = (value: unknown): Fields => (isRecord(value) ? value : {});

export function parseJson(bytes: Buffer, what: string): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch (error) {
    throw new EnxameError('invalid-argument', `${what} is not JSON`, { cause: error });
  }
}

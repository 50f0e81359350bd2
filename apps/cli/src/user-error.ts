import { describeError } from '#libs/model';
import { readFileSync } from 'node:fs';

/** An error that the user can fix. It is printed without a stack trace. */
export class UserError extends Error {}

/** Reads a file that the user has named. Throws a `UserError` on failure. */
export function readFileOf(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw new UserError(`cannot read ${file}: ${describeError(cause)}`, { cause });
  }
}

/** Sizes as Docker's options have them. */
import { EnxameError, parseBytes } from '#libs/model';

/** `64m` in bytes. */
export function sizeOf(text: string, what: string): number {
  const bytes = parseBytes(text);
  if (bytes === undefined) throw new EnxameError('invalid-argument', `invalid size: '${what}'`);
  return bytes;
}

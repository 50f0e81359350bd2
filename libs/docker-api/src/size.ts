import { invalidArgument, parseBytes } from '#libs/model';

/** Converts a size such as `64m` to bytes. */
export function sizeOf(text: string, what: string): number {
  const bytes = parseBytes(text);
  if (bytes === undefined) throw invalidArgument(`invalid size: '${what}'`);
  return bytes;
}

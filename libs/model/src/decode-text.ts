/**
 * Decodes a file that a user has saved: as UTF-16 if it starts with that byte order mark (PowerShell's `>` writes it), and
 * otherwise as UTF-8. Drops the mark. Invalid bytes become U+FFFD, or throw a `TypeError` with `fatal`.
 */
export function decodeText(bytes: Uint8Array, { fatal = false } = {}): string {
  let encoding = 'utf-8';
  if (bytes[0] === 0xff && bytes[1] === 0xfe) encoding = 'utf-16le';
  if (bytes[0] === 0xfe && bytes[1] === 0xff) encoding = 'utf-16be';
  return new TextDecoder(encoding, { fatal }).decode(bytes);
}

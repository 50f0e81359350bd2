/** Decodes Dockerfiles and ignore files, which may be in UTF-8 or UTF-16 and have any system's line endings. */
import { decodeText, EnxameError } from '#libs/model';

/**
 * Throws `invalid-argument`, with the file, the line and the fix, if the bytes are not valid text. Invalid bytes in
 * comments are ignored.
 */
export function readBuildText(bytes: Buffer, name: string): string {
  const text = decodeText(bytes);
  // If there is no LF at all, treat CR as the line ending (classic Mac OS).
  const lines = (text.includes('\n') ? text : text.replaceAll('\r', '\n')).split('\n');
  // UTF-16 without a byte order mark is read as UTF-8, and shows as NUL characters.
  const invalid = decodesCleanly(bytes) ? /\0/ : /[\0\uFFFD]/;
  const wrong = lines.findIndex((line) => invalid.test(line) && !line.trimStart().startsWith('#'));
  if (wrong >= 0) {
    throw new EnxameError(
      'invalid-argument',
      `${name} is not valid UTF-8 in line ${wrong + 1}: save the file as UTF-8`,
    );
  }
  return lines.join('\n');
}

/** If true, any replacement characters were really in the file. */
function decodesCleanly(bytes: Buffer): boolean {
  try {
    decodeText(bytes, { fatal: true });
    return true;
  } catch {
    return false;
  }
}

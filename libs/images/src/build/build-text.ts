/** Decodes Dockerfiles and ignore files, which may be in UTF-8 or UTF-16 and have any system's line endings. */
import { EnxameError } from '#libs/model';

const marks: readonly { bytes: readonly number[]; encoding: string }[] = [
  { bytes: [0xef, 0xbb, 0xbf], encoding: 'utf-8' },
  { bytes: [0xff, 0xfe], encoding: 'utf-16le' },
  { bytes: [0xfe, 0xff], encoding: 'utf-16be' },
];

/**
 * Throws `invalid-argument`, with the file, the line and the fix, if the bytes are not valid text. Invalid bytes in
 * comments are ignored.
 */
export function readBuildText(bytes: Buffer, name: string): string {
  const mark = marks.find((each) => each.bytes.every((byte, i) => bytes[i] === byte));
  const encoding = mark?.encoding ?? unmarkedEncoding(bytes);
  const text = new TextDecoder(encoding).decode(bytes);
  // If there is no LF at all, treat CR as the line ending (classic Mac OS).
  const lines = (text.includes('\n') ? text : text.replaceAll('\r', '\n')).split('\n');
  const wrong = lines.findIndex((line) => /[\0\uFFFD]/.test(line) && !line.trimStart().startsWith('#'));
  if (wrong >= 0 && !isFaithful(bytes, encoding)) {
    throw new EnxameError(
      'invalid-argument',
      `${name} is not valid UTF-8 in line ${wrong + 1}: save the file as UTF-8`,
    );
  }
  return lines.join('\n');
}

/**
 * Detects UTF-16 without a byte order mark. Instructions are ASCII, so UTF-16 has zeros at either the odd or the even
 * offsets.
 */
function unmarkedEncoding(bytes: Buffer): string {
  if (bytes.length < 2 || bytes.length % 2 !== 0) return 'utf-8';
  if (bytes[0] !== 0 && bytes[1] === 0) return 'utf-16le';
  return bytes[0] === 0 && bytes[1] !== 0 ? 'utf-16be' : 'utf-8';
}

/** Returns true if the bytes decode cleanly, so that any replacement characters were really in the file. */
function isFaithful(bytes: Buffer, encoding: string): boolean {
  if (bytes.includes(0) && encoding === 'utf-8') return false;
  try {
    new TextDecoder(encoding, { fatal: true }).decode(bytes);
    return true;
  } catch {
    return false;
  }
}

/** Helpers for raw DNS messages, for cases that need no decoding. */
export const headerBytes = 12;

/** Returns true if the response is truncated, so that the query must be repeated over TCP. */
export function isTruncated(message: Buffer): boolean {
  return ((message[2] ?? 0) & 2) !== 0;
}

export const messageBytesMax = 65_535;

/** Returns true for SERVFAIL and REFUSED, after which the next server is worth trying. */
export function isFailure(message: Buffer): boolean {
  return [2, 5].includes((message[3] ?? 0) & 15);
}

export function withId(message: Buffer, id: number): Buffer {
  const copy = Buffer.from(message);
  copy.writeUInt16BE(id, 0);
  return copy;
}

/** Compares the question's name, type and class, ignoring case. A response with no question section also matches. */
export function sameQuestion(asked: Buffer, answered: Buffer): boolean {
  if (answered.length < headerBytes) return false;
  if (answered.readUInt16BE(4) === 0) return true;
  let end = headerBytes;
  while (end < asked.length && asked[end] !== 0) end += 1 + (asked[end] ?? 0);
  const text = (buffer: Buffer): string =>
    buffer
      .subarray(headerBytes, end + 5)
      .toString('latin1')
      .toLowerCase();
  return text(asked) === text(answered);
}

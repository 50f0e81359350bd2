/** DNS messages as bytes, where a decoded one is not needed. */
export const headerBytes = 12;

/** True for an answer whose rest must be asked for over TCP. */
export function isTruncated(message: Buffer): boolean {
  return ((message[2] ?? 0) & 2) !== 0;
}

export const messageBytesMax = 65_535;

/** True for SERVFAIL and REFUSED: the next server may know better. */
export function isFailure(message: Buffer): boolean {
  return [2, 5].includes((message[3] ?? 0) & 15);
}

export function withId(message: Buffer, id: number): Buffer {
  const copy = Buffer.from(message);
  copy.writeUInt16BE(id, 0);
  return copy;
}

/** Compares the question's name, type and class, ignoring case; a server that drops the question says so by count 0. */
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

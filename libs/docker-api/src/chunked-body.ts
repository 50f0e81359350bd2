/**
 * Decodes `Transfer-Encoding: chunked` bodies (RFC 9112, 7.1) on connections that Node's HTTP parser has released. Does
 * no I/O.
 */
import { EnxameError, invalidArgument } from '#libs/model';

const sizeLineLengthMax = 1024;

/** Returns undefined if the body is still incomplete. `rest` holds the bytes that follow the body. */
export function decodeChunks(received: Buffer, bytesMax: number): { body: Buffer; rest: Buffer } | undefined {
  const chunks: Buffer[] = [];
  let length = 0;
  let at = 0;
  const lineAt = (from: number): string | undefined => {
    const end = received.indexOf('\r\n', from);
    if (end < 0 && received.length - from <= sizeLineLengthMax) return undefined;
    if (end < 0 || end - from > sizeLineLengthMax) throw invalid('a line is too long');
    return received.toString('latin1', from, end);
  };
  for (;;) {
    const line = lineAt(at);
    if (line === undefined) return undefined;
    const size = /^([0-9a-f]{1,8})[ \t]*(?:;.*)?$/i.exec(line)?.[1];
    if (size === undefined) throw invalid('a chunk has no size');
    at += line.length + 2;
    const bytes = Number.parseInt(size, 16);
    if (bytes === 0) break;
    length += bytes;
    if (length > bytesMax) throw invalid(`larger than ${bytesMax} bytes`);
    if (received.length < at + bytes + 2) return undefined;
    chunks.push(received.subarray(at, at + bytes));
    at += bytes;
    if (received.toString('latin1', at, at + 2) !== '\r\n')
      throw invalid('a chunk is longer than its declared size');
    at += 2;
  }
  // Trailers, then an empty line.
  for (;;) {
    const line = lineAt(at);
    if (line === undefined) return undefined;
    at += line.length + 2;
    if (line === '') return { body: Buffer.concat(chunks), rest: received.subarray(at) };
  }
}

function invalid(why: string): EnxameError {
  return invalidArgument(`invalid chunked request body: ${why}`);
}

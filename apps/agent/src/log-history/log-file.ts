/** Reads one log file, plain or compressed. These functions block, so only the history's thread calls them. */
import { createReadStream, readFileSync, readSync, statSync } from 'node:fs';
import { pipeline } from 'node:stream';
import { createGunzip, gunzipSync } from 'node:zlib';
import type { TimeRange } from './history-folder.js';
import { newline } from './line-filter.js';

const chunkBytes = 512 * 1024;
/**
 * Smaller files are read in one go. A crash loop leaves thousands of them, and a stream would cost more than the read.
 */
const smallFileBytes = 8 * 1024;
/**
 * How much to read at a file's edge: first enough for a typical record, then for a torn record plus the longest
 * possible one.
 */
const edgeBytes = [1024, 256 * 1024];
const recordEnd = /"time":"([\d.:T-]{29}Z)"\}\n/g;

function readAt(descriptor: number, position: number, length: number): Buffer {
  const chunk = Buffer.allocUnsafe(length);
  return chunk.subarray(0, readSync(descriptor, chunk, 0, length, position));
}

/** Undefined for a file without a record. */
export function timeRangeOf(descriptor: number, size: number): TimeRange | undefined {
  const timesAt = (position: number, length: number): string[] =>
    [...readAt(descriptor, position, length).toString('latin1').matchAll(recordEnd)].map(
      (match) => match[1]!,
    );
  let first: string | undefined;
  for (const bytes of edgeBytes) first ??= timesAt(0, Math.min(size, bytes))[0];
  if (first === undefined) return undefined;
  // Search backwards for the last record, because after a power cut a file may end in any number of zeros.
  for (let end = size, bytes = edgeBytes[0]!; end > 0; end -= bytes / 2, bytes = chunkBytes) {
    const last = timesAt(Math.max(0, end - bytes), Math.min(end, bytes)).at(-1);
    if (last !== undefined) return { first, last };
  }
  return undefined;
}

export function* plainChunks(descriptor: number, from: number, size: number): Generator<Buffer> {
  for (let at = from; at < size; at += chunkBytes)
    yield readAt(descriptor, at, Math.min(chunkBytes, size - at));
}

/** `from` counts bytes after decompression. */
export async function* compressedChunks(path: string, from: number): AsyncGenerator<Buffer> {
  if (statSync(path).size <= smallFileBytes) return yield gunzipSync(readFileSync(path)).subarray(from);
  // With room for a second chunk, zlib works on it while the first one is searched.
  const options = { chunkSize: chunkBytes, highWaterMark: 2 * chunkBytes };
  const file = createReadStream(path, { highWaterMark: chunkBytes });
  let skip = from;
  // Errors reach the loop through the last stream.
  for await (const chunk of pipeline(file, createGunzip(options), () => undefined) as AsyncIterable<Buffer>) {
    if (skip < chunk.length) yield chunk.subarray(skip);
    skip = Math.max(0, skip - chunk.length);
  }
}

/** Splits chunks at record boundaries, copying only the records that span two chunks. */
export async function* wholeRecords(
  chunks: Iterable<Buffer> | AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  let rest: Buffer[] = [];
  for await (const chunk of chunks) {
    const end = chunk.lastIndexOf(newline) + 1;
    if (end > 0) {
      const start = rest.length === 0 ? 0 : chunk.indexOf(newline) + 1;
      if (start > 0) yield Buffer.concat([...rest, chunk.subarray(0, start)]);
      yield chunk.subarray(start, end);
      rest = [];
    }
    if (end < chunk.length) rest.push(chunk.subarray(end));
  }
}

/**
 * Decompresses layers and archives. The format is detected from the first bytes, because names and media types are
 * often wrong.
 */
import { EnxameError } from '#libs/model';
import { Decompress } from 'fzstd';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Readable, type Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { errnoOf } from './disk.js';

export type Compression = 'none' | 'gzip' | 'zstd' | 'bzip2' | 'xz';

const magicNumbers: [Exclude<Compression, 'none'>, number[]][] = [
  ['gzip', [0x1f, 0x8b]],
  ['zstd', [0x28, 0xb5, 0x2f, 0xfd]],
  ['bzip2', [0x42, 0x5a, 0x68]],
  ['xz', [0xfd, 0x37, 0x7a, 0x58, 0x5a]],
];
const magicBytes = 6;

export function detectCompression(start: Uint8Array): Compression {
  return magicNumbers.find(([, magic]) => magic.every((byte, i) => start[i] === byte))?.[0] ?? 'none';
}

/** A zstd block of a few bytes can unpack to 128 KiB: small steps bound what is in memory at once. */
const zstdStepBytes = 1024;

/**
 * Uses fzstd, because `node:zlib` in Node.js 24.16 loses data without an error: it accepts a truncated frame, and
 * stops at a frame that ends inside a chunk. `pzstd` and zstd:chunked layers have many frames.
 */
async function* unzstd(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let ready: Buffer[] = [];
  const decompressor = new Decompress((chunk) => {
    if (chunk.length > 0) ready.push(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length));
  });
  for await (const chunk of source) {
    for (let at = 0; at < chunk.length; at += zstdStepBytes) {
      decompressor.push(chunk.subarray(at, at + zstdStepBytes));
      const take = ready;
      ready = [];
      yield* take;
    }
  }
  decompressor.push(new Uint8Array(0), true);
  yield* ready;
}

export async function* through(source: AsyncIterable<Buffer>, transform: Transform): AsyncGenerator<Buffer> {
  const input = Readable.from(source, { objectMode: false });
  // `pipe` does not forward errors, so pass them on to the output.
  input.on('error', (error) => transform.destroy(error));
  input.pipe(transform);
  try {
    yield* transform as AsyncIterable<Buffer>;
  } finally {
    input.destroy();
    transform.destroy();
  }
}

/** Decompresses with the node's `xz` or `bzip2` program. */
async function* byProgram(
  program: 'bzip2' | 'xz',
  source: AsyncIterable<Buffer>,
  what: string,
): AsyncGenerator<Buffer> {
  const child = spawn(program, ['-dc'], { stdio: ['pipe', 'pipe', 'ignore'] });
  const ended = once(child, 'close').catch((cause: unknown) => {
    throw new EnxameError(
      'failed-precondition',
      `cannot decompress ${what}: it needs ${program}, which is not installed on this node`,
      {
        cause,
      },
    );
  });
  // If the program exits early, its exit code is more informative than the broken pipe.
  const fed = pipeline(source, child.stdin).catch((error: unknown) => {
    if (errnoOf(error) === 'EPIPE') return;
    child.kill('SIGKILL');
    throw error;
  });
  const all = Promise.all([ended, fed]);
  all.catch(() => undefined);
  try {
    yield* child.stdout as AsyncIterable<Buffer>;
    const [[code]] = (await all) as [[number | null], void];
    if (code !== 0)
      throw new EnxameError('invalid-argument', `${what} is damaged: not valid ${program} data`);
  } finally {
    child.kill('SIGKILL');
  }
}

async function* chained(head: Buffer[], rest: AsyncIterator<Buffer>): AsyncGenerator<Buffer> {
  try {
    yield* head;
    for (let next = await rest.next(); next.done !== true; next = await rest.next()) yield next.value;
  } finally {
    await rest.return?.();
  }
}

/** Yields the plain bytes. Throws `invalid-argument` when `source` is damaged; `what` names it. */
export async function* decompress(source: AsyncIterable<Buffer>, what: string): AsyncGenerator<Buffer> {
  const iterator = source[Symbol.asyncIterator]();
  const head: Buffer[] = [];
  let length = 0;
  while (length < magicBytes) {
    const next = await iterator.next();
    if (next.done === true) break;
    head.push(next.value);
    length += next.value.length;
  }
  const compression = detectCompression(Buffer.concat(head).subarray(0, magicBytes));
  const all = chained(head, iterator);
  if (compression === 'none') {
    yield* all;
    return;
  }
  if (compression === 'bzip2' || compression === 'xz') {
    yield* byProgram(compression, all, what);
    return;
  }
  try {
    yield* compression === 'gzip' ? through(all, createGunzip({ chunkSize: 256 * 1024 })) : unzstd(all);
  } catch (error) {
    const isDamage =
      compression === 'zstd' ? !(error instanceof EnxameError) && errnoOf(error) === undefined : false;
    if (isDamage || errnoOf(error)?.startsWith('Z_') === true) {
      throw new EnxameError('invalid-argument', `${what} is damaged: not valid ${compression} data`, {
        cause: error,
      });
    }
    throw error;
  }
}

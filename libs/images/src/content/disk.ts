/** File helpers: atomic writes and disk errors. */
import { replaceDurably } from '#libs/files';
import { EnxameError } from '#libs/model';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';

export function errnoOf(error: unknown): string | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}

/** Wraps a file system error with the operation that failed. A full disk becomes `resource-exhausted`. */
export function diskError(verb: string, error: unknown): unknown {
  const errno = errnoOf(error);
  if (errno === 'ENOSPC' || errno === 'EDQUOT') {
    return new EnxameError('resource-exhausted', `${verb}: no space left on device`, { cause: error });
  }
  if (errno === undefined || error instanceof EnxameError) return error;
  return new EnxameError('internal', verb, { cause: error });
}

export function temporaryName(): string {
  return randomBytes(12).toString('hex');
}

/** Atomically replaces `path` with `bytes`. `temporaryDir` is on the same file system and is emptied at every start. */
export async function writeFileWhole(path: string, bytes: Buffer, temporaryDir: string): Promise<void> {
  try {
    await replaceDurably(path, bytes, { temporary: join(temporaryDir, temporaryName()) });
  } catch (error) {
    throw diskError(`cannot write ${path}`, error);
  }
}

const zeros = Buffer.alloc(64 * 1024);

/** Returns true if the chunk is all zeros, and so can be left as a hole in a file. */
export function isZeros(chunk: Uint8Array): boolean {
  // The first or last byte rules out most chunks.
  if (chunk[0] !== 0 || chunk.at(-1) !== 0) return false;
  for (let at = 0; at < chunk.length; at += zeros.length) {
    const part = chunk.subarray(at, at + zeros.length);
    if (zeros.compare(part, 0, part.length, 0, part.length) !== 0) return false;
  }
  return true;
}

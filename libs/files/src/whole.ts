/**
 * Replaces a file atomically, but without syncing. Readers see the old or the new content, even if this process is
 * killed halfway. A power cut can also leave an empty file or no file. Use it only for records that the next start can
 * rebuild or do without, and say at the call why losing them is harmless.
 */
import { closeSync, openSync, renameSync, rmSync, writeSync } from 'node:fs';
import { diskError } from './disk-error.js';

export function replaceWhole(path: string, data: string | Uint8Array, mode = 0o600): void {
  const temporary = `${path}.new`;
  try {
    writeNew(temporary, data, mode);
    renameSync(temporary, path);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw diskError(error, path);
  }
}

/** `use` is called with the open descriptor after all data is written. */
export function writeNew(
  path: string,
  data: string | Uint8Array,
  mode: number,
  use?: (descriptor: number) => void,
): void {
  const descriptor = openSync(path, 'w', mode);
  try {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    for (let at = 0; at < bytes.length; ) at += writeSync(descriptor, bytes, at);
    use?.(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

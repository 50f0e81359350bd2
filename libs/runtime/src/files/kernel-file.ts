/**
 * Reads small /proc, /sys and cgroup files, which never wait for a disk. Uses as few system calls as possible, because
 * metrics read thousands.
 */
import { closeSync, openSync, readSync } from 'node:fs';
import { isOfNothing } from './errno.js';
import { readFile } from 'node:fs/promises';

const pageBytes = 4096;
const lineBytesMax = 1024;
const buffer = Buffer.allocUnsafe(64 * 1024);

/** Returns an empty string if the process, device or cgroup that the file describes is gone. */
export function readKernelFile(path: string): string {
  let file: number;
  try {
    file = openSync(path, 'r');
  } catch (error) {
    if (isOfNothing(error)) return '';
    throw error;
  }
  try {
    let text = '';
    for (;;) {
      const length = readSync(file, buffer, 0, buffer.length, null);
      text += buffer.toString('latin1', 0, length);
      // The kernel returns up to a page of whole lines per read. If another line would have fitted, this was the end.
      if (length < pageBytes - lineBytesMax) return text;
    }
  } catch (error) {
    if (isOfNothing(error)) return '';
    throw error;
  } finally {
    closeSync(file);
  }
}

/** Like `readKernelFile`, without blocking. */
export function readKernelFileAsync(path: string): Promise<string> {
  return readFile(path, 'utf8').catch((error: unknown) => {
    if (isOfNothing(error)) return '';
    throw error;
  });
}

/** The files of one rotated log (`x`, `x.1`, `x.2`, ... newest first) and reading them in pieces. */
import { open, stat, type FileHandle } from 'node:fs/promises';
import { unlessMissing } from '../files/errno.js';

/** The most files that the writer ever keeps. */
const filesMax = 1_000;
const chunkBytes = 128 * 1024;
const newline = 0x0a;

/** Opens every file there is, oldest first. A file that is rotated meanwhile stays readable through its handle. */
export async function openLogFiles(path: string): Promise<FileHandle[]> {
  const found: { handle: FileHandle; inode: number }[] = [];
  for (let number = 0; number < filesMax; number++) {
    const handle = await openIfThere(number === 0 ? path : `${path}.${number}`);
    if (handle === undefined) {
      // The newest is missing for a moment while the writer rotates.
      if (number === 0) continue;
      break;
    }
    const inode = (await handle.stat()).ino;
    if (found.some((other) => other.inode === inode)) {
      // The log was rotated between the two opens.
      await handle.close();
      continue;
    }
    found.push({ handle, inode });
  }
  return found.reverse().map(({ handle }) => handle);
}

const openIfThere = (path: string): Promise<FileHandle | undefined> => open(path, 'r').catch(unlessMissing);

/** Opens the file that was written after the one with this inode. Returns undefined if that one is the newest. */
export async function openNextFile(path: string, inode: number): Promise<FileHandle | undefined> {
  for (let number = 0; number < filesMax; number++) {
    const current = (await stat(number === 0 ? path : `${path}.${number}`).catch(unlessMissing))?.ino;
    if (current === undefined && number > 0) break;
    if (current !== inode) continue;
    if (number === 0) return undefined;
    return openIfThere(number === 1 ? path : `${path}.${number - 1}`);
  }
  // The file has been rotated out. Continue with the oldest remaining one.
  return openOldestFile(path);
}

export async function openOldestFile(path: string): Promise<FileHandle | undefined> {
  const [oldest, ...newer] = await openLogFiles(path);
  for (const handle of newer) await handle.close();
  return oldest;
}

/** Cuts a growing file into lines. What has no newline yet is kept for the next read. */
export class LineReader {
  readonly #handle: FileHandle;
  readonly #end: number;
  #position: number;
  #rest: Buffer = Buffer.alloc(0);

  /** Nothing is read from `end` on. */
  constructor(handle: FileHandle, position = 0, end = Infinity) {
    this.#handle = handle;
    this.#position = position;
    this.#end = end;
  }

  /**
   * Returns the next complete lines, without their newlines, or none if there is nothing new. The caller owns their
   * bytes.
   */
  async next(): Promise<Buffer[]> {
    const length = Math.min(chunkBytes, this.#end - this.#position);
    if (length <= 0) return [];
    const chunk = Buffer.allocUnsafe(length);
    const { bytesRead } = await this.#handle.read(chunk, 0, length, this.#position);
    if (bytesRead === 0) {
      await this.#noticeTruncation();
      return [];
    }
    this.#position += bytesRead;
    const fresh = chunk.subarray(0, bytesRead);
    const data = this.#rest.length === 0 ? fresh : Buffer.concat([this.#rest, fresh]);
    const lines: Buffer[] = [];
    let from = 0;
    for (let at = data.indexOf(newline); at >= 0; at = data.indexOf(newline, from)) {
      lines.push(data.subarray(from, at));
      from = at + 1;
    }
    this.#rest = Buffer.from(data.subarray(from));
    // Only part of a long line has been read, so continue at once.
    return lines.length === 0 ? this.next() : lines;
  }

  /**
   * Starts again at offset 0 if the file has shrunk. A log that keeps only one file is truncated instead of rotated.
   */
  async #noticeTruncation(): Promise<void> {
    const { size } = await this.#handle.stat();
    if (size >= this.#position) return;
    this.#position = 0;
    this.#rest = Buffer.alloc(0);
  }
}

/** Returns the position of the last `lines` lines in a file of this size, and how many lines were found. */
export async function findTail(
  handle: FileHandle,
  size: number,
  lines: number,
): Promise<{ position: number; found: number }> {
  if (lines <= 0 || size === 0) return { position: size, found: 0 };
  const chunk = Buffer.allocUnsafe(chunkBytes);
  let newlines = 0;
  for (let end = size; end > 0; end = Math.max(0, end - chunkBytes)) {
    const from = Math.max(0, end - chunkBytes);
    const { bytesRead } = await handle.read(chunk, 0, end - from, from);
    for (let at = bytesRead - 1; at >= 0; at--) {
      // A newline in the last byte ends the last line, and does not start another.
      if (chunk[at] !== newline || from + at === size - 1) continue;
      if (++newlines === lines) return { position: from + at + 1, found: lines };
    }
  }
  return { position: 0, found: newlines + 1 };
}

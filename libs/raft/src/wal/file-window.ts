import type { Disk, DiskFile } from './disk.js';

const windowBytes = 1024 * 1024;

/** Reads a file of any size through a buffer, so that sequential access costs one system call per window. */
export class FileWindow {
  readonly size: number;
  #window = Buffer.alloc(0);
  #begin = 0;

  readonly #file: DiskFile;

  private constructor(file: DiskFile) {
    this.#file = file;

    this.size = file.size();
  }

  static open(disk: Disk, path: string): FileWindow {
    return new FileWindow(disk.open(path, 'read'));
  }

  /** Returns `length` bytes at `offset`, which must be within the file. Later reads do not overwrite the result. */
  bytes(offset: number, length: number): Buffer {
    if (offset < this.#begin || offset + length > this.#begin + this.#window.length) {
      const wanted = Math.min(Math.max(length, windowBytes), this.size - offset);
      // Allocate a new buffer each time, because earlier results may still be in use.
      const window = Buffer.allocUnsafeSlow(wanted);
      this.#window = window.subarray(0, this.#file.read(window, offset));
      this.#begin = offset;
    }
    const at = offset - this.#begin;
    if (at + length > this.#window.length) throw new Error('the file became shorter while it was read');
    return this.#window.subarray(at, at + length);
  }

  close(): void {
    this.#file.close();
  }
}

/** An append-only byte store that is kept in memory while small, and in one temporary file once large. */
import { link, open, type FileHandle } from 'node:fs/promises';
import { diskError, errnoOf, isZeros } from '../../content/disk.js';

const memoryBytesMax = 16 * 1024 * 1024;
const writeBytes = 1024 * 1024;
const readBytes = 256 * 1024;

export class ByteArea {
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #writtenBytes = 0;
  #file: FileHandle | undefined;
  readonly #path: string;

  /** The file at `path` is created only if needed. The owner of its directory removes it. */
  constructor(path: string) {
    this.#path = path;
  }

  get sizeBytes(): number {
    return this.#writtenBytes + this.#waitingBytes;
  }

  async append(chunk: Buffer): Promise<void> {
    this.#waiting.push(chunk);
    this.#waitingBytes += chunk.length;
    const limit = this.#file === undefined ? memoryBytesMax : writeBytes;
    if (this.#waitingBytes >= limit) await this.#flush();
  }

  async #flush(): Promise<void> {
    try {
      this.#file ??= await open(this.#path, 'wx+', 0o600);
      const bytes = Buffer.concat(this.#waiting);
      const isHole = isZeros(bytes);
      if (isHole) await this.#file.truncate(this.#writtenBytes + bytes.length);
      for (let done = isHole ? bytes.length : 0; done < bytes.length; ) {
        const at = this.#writtenBytes + done;
        const { bytesWritten } = await this.#file.write(bytes, done, bytes.length - done, at);
        done += bytesWritten;
      }
      this.#writtenBytes += bytes.length;
    } catch (error) {
      throw diskError('cannot store the build context', error);
    }
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  /** Call after the last `append`. */
  async finish(): Promise<void> {
    if (this.#file !== undefined && this.#waitingBytes > 0) await this.#flush();
    else this.#waiting = [Buffer.concat(this.#waiting)];
  }

  async *read(offset: number, sizeBytes: number): AsyncGenerator<Buffer> {
    if (this.#file === undefined) {
      yield (this.#waiting[0] ?? Buffer.alloc(0)).subarray(offset, offset + sizeBytes);
      return;
    }
    for (let done = 0; done < sizeBytes; ) {
      const chunk = Buffer.alloc(Math.min(readBytes, sizeBytes - done));
      const { bytesRead } = await this.#file.read(chunk, 0, chunk.length, offset + done);
      if (bytesRead === 0) throw new Error(`${this.#path} is truncated`);
      done += bytesRead;
      yield chunk.subarray(0, bytesRead);
    }
  }

  /**
   * Hard-links the file to `path`. Returns false if the bytes are only in memory, or if `path` is on another file
   * system.
   */
  async linkTo(path: string): Promise<boolean> {
    if (this.#file === undefined) return false;
    try {
      await link(this.#path, path);
      return true;
    } catch (error) {
      if (errnoOf(error) === 'EXDEV') return false;
      throw diskError('cannot store the build context', error);
    }
  }

  async close(): Promise<void> {
    await this.#file?.close();
    this.#waiting = [];
  }
}

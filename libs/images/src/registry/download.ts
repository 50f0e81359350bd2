/** Downloads one blob into the content store, resuming after broken connections. */
import { EnxameError } from '#libs/model';
import type { BlobWriter, ContentStore } from '../content/content-store.js';
import type { Descriptor } from '../content/manifest.js';
import type { OpenedBlob } from './client.js';
import { isWorthRetrying, pauseMsAfter } from './errors.js';
import { pause, retryPauseMs } from './pause.js';

const rateWindowMs = 15_000;
/** Limits reconnections, because a server that sends one byte per connection would count as progress forever. */
const connectionsMax = 64;

export interface DownloadOptions {
  /** Opens the blob at an offset, or earlier if the server cannot start there. */
  open: (from: number) => Promise<OpenedBlob>;
  /** The download counts as stuck if its average rate over `rateWindowMs` is below this. */
  bytesPerSecondMin: number;
  content: ContentStore;
  blob: Pick<Descriptor, 'digest' | 'size'>;
  attemptsMax: number;
  retryDelayMs: number;
  nowMs: () => number;
  onProgress: (currentBytes: number) => void;
  signal?: AbortSignal;
  /** Called with the file's path, to start a reader that follows the download. */
  readAlong?: (path: string) => FileReader | undefined;
}

/** Reader of a file that is still being written. */
export interface FileReader {
  grown(): void;
  /** Called when the file is complete and verified. */
  whole(): void;
  abandon(): Promise<void>;
}

/** Rejects with `data-damaged`, and stores nothing, if the bytes do not match the digest. */
export async function downloadBlob(options: DownloadOptions): Promise<void> {
  const { content, blob } = options;
  if (content.sizeOf(blob.digest) === blob.size) return;
  const writer = await content.writer();
  const reader = options.readAlong?.(writer.temporary);
  writer.onGrowth = () => reader?.grown();
  try {
    await receiveAll(options, writer).catch(async (error: unknown) => {
      await writer.abort();
      throw error;
    });
    if (writer.digest !== blob.digest) {
      await writer.abort();
      throw new EnxameError('data-damaged', `filesystem layer verification failed for digest ${blob.digest}`);
    }
    // No sync: after a power cut the blob can be downloaded again.
    await writer.commit({ durable: false });
  } catch (error) {
    await reader?.abandon();
    throw error;
  }
  reader?.whole();
}

async function receiveAll(options: DownloadOptions, writer: BlobWriter): Promise<void> {
  const { attemptsMax, retryDelayMs, signal, blob } = options;
  let failures = 0;
  let connections = 0;
  while (writer.sizeBytes < blob.size || (blob.size === 0 && failures === 0)) {
    const before = writer.sizeBytes;
    connections++;
    try {
      await receive(options, writer);
      if (writer.sizeBytes >= blob.size) return;
      throw new EnxameError(
        'unavailable',
        `the download of ${blob.digest} ended after ${writer.sizeBytes} of ${blob.size} bytes`,
      );
    } catch (error) {
      if (signal?.aborted === true || !isWorthRetrying(error)) throw error;
      // Progress resets the failure count, so that a long download over a bad connection can finish.
      failures = writer.sizeBytes > before ? 1 : failures + 1;
      if (failures >= attemptsMax || connections >= connectionsMax) throw error;
      await pause(pauseMsAfter(error, retryPauseMs(failures, retryDelayMs)), signal);
    }
  }
}

async function receive(options: DownloadOptions, writer: BlobWriter): Promise<void> {
  const { blob, nowMs, onProgress } = options;
  const { body, from } = await options.open(writer.sizeBytes);
  // A server without range support restarts from the beginning. Skip the repeated bytes unchecked, because the digest
  // verifies the result.
  let repeatedBytes = writer.sizeBytes - from;
  const rate = new Rate(options.bytesPerSecondMin, nowMs);
  for await (const chunk of body) {
    const fresh = chunk.subarray(Math.min(repeatedBytes, chunk.length));
    repeatedBytes -= chunk.length - fresh.length;
    if (writer.sizeBytes + fresh.length > blob.size) {
      throw new EnxameError(
        'data-damaged',
        `filesystem layer verification failed for digest ${blob.digest}: received more than the expected ${blob.size} bytes`,
      );
    }
    if (fresh.length > 0) await writer.write(fresh);
    onProgress(writer.sizeBytes);
    const slow = rate.tooSlow(chunk.length);
    if (slow !== undefined) {
      throw new EnxameError('unavailable', `the download of ${blob.digest} is too slow: ${slow}`);
    }
  }
}

/** Checks the download rate at the end of each time window. */
class Rate {
  #windowStartMs: number;
  #windowBytes = 0;
  readonly #bytesPerSecondMin: number;
  readonly #nowMs: () => number;

  constructor(bytesPerSecondMin: number, nowMs: () => number) {
    this.#bytesPerSecondMin = bytesPerSecondMin;
    this.#nowMs = nowMs;

    this.#windowStartMs = nowMs();
  }

  /** Counts received bytes. Returns a description of the rate if it is below the minimum. */
  tooSlow(bytes: number): string | undefined {
    this.#windowBytes += bytes;
    const elapsedMs = this.#nowMs() - this.#windowStartMs;
    if (elapsedMs < rateWindowMs) return undefined;
    if (this.#windowBytes * 1000 < this.#bytesPerSecondMin * elapsedMs) {
      return `${this.#windowBytes} bytes in ${elapsedMs} ms`;
    }
    this.#windowStartMs += elapsedMs;
    this.#windowBytes = 0;
    return undefined;
  }
}

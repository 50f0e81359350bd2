/** Drives the C program that sends the changes of volumes to their standby. See libs/images/native/transfer.h. */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { defaultUnpackProgram } from '#libs/images';
import { EnxameError } from '#libs/model';
import { finished } from '../volumes/tree-archive.js';
import { ChangeScan } from './change-scan.js';

export interface FollowerOptions {
  volumes: readonly { name: string; source: string }[];
  /** A directory for the program's unnamed temporary files. */
  scratch: string;
  reserveBytes: number;
}

/** Close the follower after any failure, because the standby may lack data that the program counts as sent. */
export class TreeFollower {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closing = new AbortController();
  readonly #failure: Promise<never>;
  readonly #events = new EventEmitter();
  /** Both count from the program's start. */
  #producedBytes = 0;
  #sentBytes = 0;
  /** The passes that were asked for, and those that have ended. */
  #asked = 0;
  #ended = 0;
  /** The output of a pass that `isUnchanged` began. The next round sends it as its first pass. */
  #begun: Buffer[] | undefined;

  constructor({ volumes, scratch, reserveBytes }: FollowerOptions) {
    const trees = volumes.flatMap(({ name, source }) => [name, source]);
    const child = spawn(defaultUnpackProgram(), ['follow', String(reserveBytes), scratch, ...trees], {
      env: {},
      stdio: ['pipe', 'pipe', 'pipe', 'pipe'],
    });
    this.#child = child;
    // If the program exits early, its own message says why.
    child.stdin.on('error', () => undefined);
    this.#failure = finished(child, this.#closing.signal).then(() => {
      throw new EnxameError('internal', 'the copy was interrupted');
    });
    this.#failure.catch(() => this.close());
    createInterface({ input: child.stdio[3] as Readable }).on('line', (line) => {
      this.#producedBytes = Number(line);
      this.#ended++;
      this.#events.emit('pass');
    });
    child.stdout.pause().on('data', (chunk: Buffer) => {
      this.#sentBytes += chunk.length;
      this.#events.emit('sent');
    });
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Passes the standby's file names and hashes to the program. Call it once, before the first pass. */
  async readDescription(description: Readable): Promise<void> {
    const passed = pipeline(description, this.#child.stdin, { end: false }).catch((error: unknown) => {
      // The program has exited, and its own message says why.
      if ((error as NodeJS.ErrnoException).code === 'EPIPE') return this.#failure;
      throw error;
    });
    await Promise.race([passed, this.#failure]);
  }

  /** Calls `run` and pipes the data of its passes to `output`, without ending it. The last pass must be `frozen`. */
  async round<T>(output: Writable, run: () => Promise<T>): Promise<{ result: T; sentBytes: number }> {
    const begun = this.#begun ?? [];
    this.#begun = undefined;
    const sentBefore = begun.reduce((bytes, { length }) => bytes - length, this.#sentBytes);
    for (const chunk of begun) output.write(chunk);
    this.#child.stdout.pipe(output, { end: false });
    try {
      const result = await run();
      while (this.#sentBytes < this.#producedBytes) await this.#next('sent');
      return { result, sentBytes: this.#sentBytes - sentBefore };
    } finally {
      this.#child.stdout.unpipe(output);
    }
  }

  /** A frozen pass resolves as soon as the volumes have been read, however slow the network is. */
  async pass(writers: 'live' | 'frozen', signal?: AbortSignal): Promise<{ workMs: number }> {
    const startMs = performance.now();
    if (writers === 'frozen' || this.#asked === this.#ended) this.#ask(writers);
    while (this.#ended < this.#asked) await this.#next('pass', signal);
    return { workMs: performance.now() - startMs };
  }

  /**
   * True if a live pass finds nothing to send within the time. The standby's copy then equals the volumes as they were
   * when this was called, because the pass compares times of change, which cannot be set back.
   */
  async isUnchanged(waitMs: number): Promise<boolean> {
    if (this.#begun !== undefined) return false;
    const [begun, scan, { stdout }] = [(this.#begun = [] as Buffer[]), new ChangeScan(), this.#child];
    const read = (chunk: Buffer): void => {
      begun.push(chunk);
      scan.add(chunk);
      if (scan.hasChange) stdout.pause();
    };
    const signal = AbortSignal.timeout(waitMs);
    stdout.on('data', read).resume();
    this.#ask('live');
    try {
      while (!scan.hasChange && !scan.hasEnded) await this.#next('sent', signal);
      while (!scan.hasChange && this.#ended < this.#asked) await this.#next('pass', signal);
    } catch {
      return false;
    } finally {
      stdout.pause().off('data', read);
    }
    if (!scan.hasChange) this.#begun = undefined;
    return !scan.hasChange;
  }

  #ask(writers: 'live' | 'frozen'): void {
    this.#asked++;
    this.#child.stdin.write(writers.charAt(0));
  }

  close(): void {
    this.#closing.abort();
  }

  /**
   * Waits for an event. Avoids `Promise.race` with `#failure`, which stays pending and would keep each race in memory.
   */
  async #next(event: string, signal?: AbortSignal): Promise<void> {
    const closed = this.#closing.signal;
    try {
      await once(this.#events, event, { signal: signal ? AbortSignal.any([signal, closed]) : closed });
    } catch (error) {
      if (closed.aborted) await this.#failure;
      throw error;
    }
  }
}

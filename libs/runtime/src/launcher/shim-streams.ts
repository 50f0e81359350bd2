import { PassThrough, Writable } from 'node:stream';
import type { ContainerExit } from '../contract.js';
import { EnxameError } from '#libs/model';
import { readExit } from './answers.js';
import { FrameConnection } from './connection.js';
import { frameTypes, PayloadReader, type Frame } from './wire.js';

/** Larger writes are split, so that a single frame never uses much of the shim's memory. */
const stdinBytesMax = 65_536;
const outputBytesBuffered = 65_536;

/** A connection to a shim as three streams and an exit. A reader that does not read slows the process down. */
export class ShimStreams {
  readonly stdout = new PassThrough({ highWaterMark: outputBytesBuffered });
  readonly stderr = new PassThrough({ highWaterMark: outputBytesBuffered });
  readonly stdin: Writable;
  /**
   * Resolves once all output has been passed to the streams. Undefined if the connection closed before the process
   * exited.
   */
  readonly ended: Promise<ContainerExit | undefined>;

  #connection: FrameConnection | undefined;
  #exit: ContainerExit | undefined;
  /** Outputs whose reader is behind. */
  readonly #full = new Set<PassThrough>();
  #answer: ((frame: Frame | undefined) => void) | undefined;
  #finish: (exit: ContainerExit | undefined) => void = () => undefined;

  constructor() {
    this.ended = new Promise((resolve) => {
      this.#finish = resolve;
    });
    this.stdin = new Writable({
      highWaterMark: stdinBytesMax,
      write: (chunk: Buffer, _encoding, done) => {
        this.#writeStdin(chunk).then(() => done(), done);
      },
      final: (done) => {
        this.#connection?.send(frameTypes.stdinEnd);
        done();
      },
    });
  }

  async open(socketPath: string): Promise<void> {
    this.#connection = await FrameConnection.open(socketPath, {
      frame: (frame) => this.#take(frame),
      closed: () => this.#closed(),
    });
    if (this.#connection === undefined) throw new EnxameError('not-found', 'the container has exited');
  }

  /** Resolves with undefined if the shim exited before it replied. */
  request(type: number, ...payload: Buffer[]): Promise<Frame | undefined> {
    return new Promise((resolve) => {
      this.#answer = resolve;
      this.#connection?.send(type, ...payload);
    });
  }

  close(): void {
    this.#connection?.close();
  }

  async #writeStdin(chunk: Buffer): Promise<void> {
    for (let start = 0; start < chunk.length; start += stdinBytesMax) {
      const sent = this.#connection?.send(frameTypes.stdin, chunk.subarray(start, start + stdinBytesMax));
      if (sent === false) await this.#connection?.drained();
    }
  }

  #take(frame: Frame): void {
    if (frame.type === frameTypes.stdout) return this.#hand(this.stdout, frame.payload);
    if (frame.type === frameTypes.stderr) return this.#hand(this.stderr, frame.payload);
    const answer = this.#answer;
    this.#answer = undefined;
    if (frame.type === frameTypes.exit) this.#exit = readExit(new PayloadReader(frame.payload));
    answer?.(frame);
  }

  #hand(stream: PassThrough, data: Buffer): void {
    if (stream.destroyed || stream.write(data)) return;
    this.#connection?.pause();
    // The stream may already be marked as full, because frames that were read before the pause still arrive.
    if (this.#full.has(stream)) return;
    this.#full.add(stream);
    const resume = () => {
      stream.off('drain', resume);
      stream.off('close', resume);
      this.#full.delete(stream);
      if (this.#full.size === 0) this.#connection?.resume();
    };
    stream.on('drain', resume);
    stream.on('close', resume);
  }

  #closed(): void {
    this.#connection = undefined;
    this.stdout.end();
    this.stderr.end();
    this.stdin.destroy();
    this.#answer?.(undefined);
    this.#finish(this.#exit);
  }
}

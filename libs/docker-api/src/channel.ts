/**
 * The connection of `enxame exec`, `run` and `forward`, from the client to the task's node. Both directions use Docker's frames:
 * stream 0 carries one JSON message, stream 1 data, and stream 2 error output.
 *
 * Unlike in Docker's raw streams, the end of the data is a message, so a lost connection never looks like the end of a dump. The receiver
 * acknowledges data instead of pausing the connection, so it notices a lost peer even while its own reader is stuck.
 */
import type { TerminalSize } from '#libs/model';
import type { Duplex, Readable, Writable } from 'node:stream';
import { Demultiplexer, multiplexFrame } from './multiplex.js';

export type ChannelMessage =
  /** The node's first message. Until then the client is talking to the manager, and sends nothing. */
  | { type: 'started' }
  | { type: 'notice'; text: string }
  | ({ type: 'resize' } & TerminalSize)
  /** The sender has no more data. */
  | { type: 'end' }
  /** The last message to the client. */
  | { type: 'exit'; code: number; error?: string }
  | { type: 'ack'; bytes: number }
  | { type: 'ping' };

export type ChannelExit = Omit<Extract<ChannelMessage, { type: 'exit' }>, 'type'>;

export interface ChannelOptions {
  output: Writable;
  errors?: Writable;
  onMessage(message: ChannelMessage): void;
  pingMs?: number;
}

export const channelPingMs = 10_000;
const missedPingsMax = 6;
const frameBytesMax = 64 * 1024;
/** The most unacknowledged data allowed in each direction. */
const windowBytes = 2 * 1024 * 1024;

export function messageFrame(message: ChannelMessage): Buffer {
  return multiplexFrame(0, Buffer.from(JSON.stringify(message)));
}

export class Channel {
  /** Resolves when the connection is gone, for any reason. */
  readonly closed: Promise<void>;
  readonly #connection: Duplex;
  readonly #options: ChannelOptions;
  readonly #frames = new Demultiplexer();
  readonly #waitingSenders: (() => void)[] = [];
  #unacknowledgedBytes = 0;
  /** Bytes that were received but not yet written to the output. */
  #heldBytes = 0;
  #missedPings = 0;
  #isStarted = false;

  constructor(connection: Duplex, options: ChannelOptions) {
    this.#connection = connection;
    this.#options = options;
    const timer = setInterval(() => {
      if (++this.#missedPings > missedPingsMax) this.close();
      else if (this.#isStarted) this.send({ type: 'ping' });
    }, options.pingMs ?? channelPingMs);
    this.closed = new Promise<void>((resolve) => {
      if (connection.destroyed) resolve();
      else connection.once('close', () => resolve());
    }).then(() => {
      clearInterval(timer);
      this.#wakeSenders();
    });
    connection.on('error', () => this.close()).on('end', () => this.close());
    connection.on('data', (chunk: Buffer) => {
      try {
        this.#receive(chunk);
      } catch {
        // The peer does not follow the protocol.
        this.close();
      }
    });
    if (connection.readableEnded) this.close();
  }

  send(message: ChannelMessage): void {
    this.#isStarted ||= message.type === 'started';
    if (this.#connection.writable) this.#connection.write(messageFrame(message));
  }

  /** Resolves when `source` has ended. Once the channel is closed the rest is dropped, so that the source's writer can exit. */
  async sendAll(source: Readable, stream: 1 | 2 = 1): Promise<void> {
    const connection = this.#connection;
    for await (const chunk of source.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      for (let at = 0; at < chunk.length; at += frameBytesMax) {
        while (connection.writable && this.#unacknowledgedBytes >= windowBytes)
          await new Promise<void>((resolve) => this.#waitingSenders.push(resolve));
        const data = chunk.subarray(at, at + frameBytesMax);
        this.#unacknowledgedBytes += data.length;
        if (connection.writable) connection.write(multiplexFrame(stream, data));
      }
    }
  }

  close(): void {
    this.#connection.destroy();
  }

  #receive(chunk: Buffer): void {
    this.#missedPings = 0;
    this.#heldBytes += chunk.length;
    // Close the channel before it fills this process's memory. That happens only if the peer ignores the window or
    // acknowledges data that it has not read.
    if (Math.max(this.#heldBytes, this.#connection.writableLength) > 4 * windowBytes) return this.close();
    for (const { stream, data } of this.#frames.push(chunk)) {
      this.#heldBytes -= 8 + (stream === 0 ? data.length : 0);
      if (stream === 0) this.#handle(JSON.parse(data.toString()) as ChannelMessage);
      else if (data.length > 0)
        this.#deliver(stream === 1 ? this.#options.output : this.#options.errors, data);
    }
  }

  #deliver(output: Writable | undefined, data: Buffer): void {
    const acknowledge = (): void => {
      this.#heldBytes -= data.length;
      this.send({ type: 'ack', bytes: data.length });
    };
    if (output?.writable) output.write(data, acknowledge);
    else acknowledge();
  }

  #handle(message: ChannelMessage): void {
    this.#isStarted ||= message.type === 'started';
    if (message.type !== 'ack') return this.#options.onMessage(message);
    if (!(message.bytes > 0 && message.bytes <= this.#unacknowledgedBytes)) return this.close();
    this.#unacknowledgedBytes -= message.bytes;
    this.#wakeSenders();
  }

  #wakeSenders(): void {
    for (const wake of this.#waitingSenders.splice(0)) wake();
  }
}

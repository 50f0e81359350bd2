/** One client's WebSocket and its channels. The messages are described in libs/api-client/src/live.ts. */
import { openRequest } from '#libs/http';
import {
  liveFrame,
  liveHeartbeatMs,
  type LiveMessage,
  type StreamRequest,
  type WatchRequest,
} from '#libs/api-client';
import { validateBody } from '#libs/docker-api';
import { describeError, type ClusterStore } from '#libs/model';
import { Matches } from 'class-validator';
import type { IncomingMessage } from 'node:http';
import { addAbortSignal, type Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { WebSocket } from 'ws';
import { Field } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';

export const channelsMax = 200;
/**
 * Bounds for the minimum pause between two reads of a watch. That pause is three times as long as the last read, so
 * that a busy cluster is not slowed further.
 */
const restMs = { min: 100, max: 2_000 };
/** The limit on buffered input that a container has not read yet. */
const unreadInputBytesMax = 4 * 1024 * 1024;
const policyViolation = 1008;

class LiveRequestDto {
  @Field('string', { values: ['watch', 'stream', 'close'] }) type!: 'watch' | 'stream' | 'close';
  @Field('integer', { min: 0, max: 2 ** 32 - 1 }) id!: number;
  @Field('string', { optional: true, values: ['GET', 'POST'] }) method = 'GET';
  @Matches(/^\/[!-~]*$/) @Field('string', { optional: true }) path = '/';
  @Field('string', { optional: true }) body?: string;
  @Field('boolean', { optional: true }) upgrade?: boolean;
  @Field('integer', { optional: true, min: 1, max: 3_600 }) everySeconds?: number;
  @Field('boolean', { optional: true }) onChange?: boolean;
}

interface Channel {
  abort: AbortController;
  /** Called after each write to the store. */
  changed?: () => void;
  input?: Duplex;
}

export interface LiveOptions {
  store: Pick<ClusterStore, 'watch'>;
  clock: Clock;
  authorization: string;
  /** Opens a connection to the API. */
  connect(): Duplex;
}

export class LiveConnection {
  readonly #socket: WebSocket;
  readonly #options: LiveOptions;
  readonly #channels = new Map<number, Channel>();

  constructor(socket: WebSocket, options: LiveOptions) {
    this.#socket = socket;
    this.#options = options;
  }

  start(): void {
    const { store, clock } = this.#options;
    const beat = (): void => void this.#send({ type: 'heartbeat', nowMs: clock.nowMs() });
    const timer = setInterval(beat, liveHeartbeatMs);
    const unwatch = store.watch(() => this.#channels.forEach((channel) => channel.changed?.()));
    this.#socket.on('error', () => this.#socket.terminate());
    this.#socket.on('message', (data: Buffer, isBinary) => {
      try {
        if (isBinary) this.#input(data);
        else this.#receive(validateBody(LiveRequestDto, JSON.parse(data.toString())));
      } catch (error) {
        // A WebSocket close reason is limited to 123 bytes.
        this.#socket.close(
          policyViolation,
          describeError(error)
            .replace(/[^ -~]/g, '?')
            .slice(0, 120),
        );
      }
    });
    this.#socket.once('close', () => {
      clearInterval(timer);
      unwatch();
      for (const { abort } of this.#channels.values()) abort.abort();
    });
    beat();
  }

  #input(frame: Buffer): void {
    const { input, abort } = this.#channels.get(frame.readUInt32BE(0)) ?? {};
    input?.write(frame.subarray(4));
    if ((input?.writableLength ?? 0) > unreadInputBytesMax) abort?.abort();
  }

  #receive(message: LiveRequestDto): void {
    const { id, type } = message;
    if (type === 'close') return this.#channels.get(id)?.abort.abort();
    if (this.#channels.has(id))
      throw new Error(`request id ${id} is already in use on this dashboard connection`);
    if (this.#channels.size >= channelsMax)
      throw new Error(
        `a dashboard connection may have at most ${channelsMax} watches, logs and shells open at once`,
      );
    const channel: Channel = { abort: new AbortController() };
    this.#channels.set(id, channel);
    channel.abort.signal.addEventListener('abort', () => {
      this.#channels.delete(id);
      void this.#send({ type: 'end', id });
    });
    const run =
      type === 'watch'
        ? this.#watch({ ...message, type }, channel)
        : this.#stream({ ...message, type }, channel);
    // If the request fails, just end its channel, because there is no HTTP status to report.
    const end = (): void => channel.abort.abort();
    run.then(end, end);
  }

  async #watch(
    { id, path, everySeconds = 15, onChange = true }: WatchRequest,
    channel: Channel,
  ): Promise<void> {
    const { signal } = channel.abort;
    for (let sent: string | undefined; ; ) {
      const due = new AbortController();
      if (onChange) channel.changed = () => due.abort('changed');
      const startedAtMs = performance.now();
      const { status, output } = await this.#request({ method: 'GET', path }, signal);
      // Refuse a response without a length: a stream never ends, and would exhaust memory. Only very long documents
      // also lack a length.
      if (status === 200 && (output as IncomingMessage).headers['content-length'] === undefined) {
        const body = JSON.stringify({
          message: `cannot watch ${path}: its response is either a stream or too large`,
        });
        return this.#send({ type: 'response', id, status: 400, body });
      }
      const body = await text(output);
      const tookMs = performance.now() - startedAtMs;
      if (body !== sent) await this.#send({ type: 'response', id, status, body });
      sent = body;
      // Stop watching: these errors are permanent. Each 403 also writes to the audit log, which would trigger another
      // read.
      if (status === 400 || status === 401 || status === 403) return;
      await sleep(Math.min(Math.max(restMs.min, 3 * tookMs), restMs.max), undefined, { signal });
      const wake = (): void => due.abort('closed');
      signal.addEventListener('abort', wake);
      await sleep(everySeconds * 1_000, undefined, { signal: due.signal }).catch(() => undefined);
      signal.removeEventListener('abort', wake);
      signal.throwIfAborted();
    }
  }

  async #stream(message: StreamRequest, channel: Channel): Promise<void> {
    const { id } = message;
    const { status, output } = await this.#request(message, channel.abort.signal);
    if (status === 101) channel.input = output as Duplex;
    await this.#send({ type: 'response', id, status });
    for await (const chunk of output) await this.#send(liveFrame(id, chunk as Buffer));
  }

  #request(
    { method, path, body, upgrade }: Pick<StreamRequest, 'method' | 'path' | 'body' | 'upgrade'>,
    signal: AbortSignal,
  ): Promise<{ status: number; output: IncomingMessage | Duplex }> {
    const headers = {
      authorization: this.#options.authorization,
      ...(body !== undefined && { 'content-type': 'application/json' }),
      ...(upgrade && { connection: 'Upgrade', upgrade: 'tcp' }),
    };
    return new Promise((resolve, reject) => {
      openRequest({ method, path, headers, signal, connection: this.#options.connect() })
        .on('response', (output) => resolve({ status: output.statusCode ?? 502, output }))
        .on('upgrade', (_response, output, head) => {
          if (head.length > 0) output.unshift(head);
          resolve({ status: 101, output: addAbortSignal(signal, output.on('error', reject)) });
        })
        .on('error', reject)
        .end(body);
    });
  }

  /**
   * Resolves once the message is written, so that a slow client applies backpressure to its channels instead of filling
   * a queue.
   */
  #send(message: LiveMessage | Uint8Array): Promise<void> {
    const data = message instanceof Uint8Array ? message : JSON.stringify(message);
    return new Promise((resolve) => this.#socket.send(data, () => resolve()));
  }
}

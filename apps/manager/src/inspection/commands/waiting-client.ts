/**
 * A client's channel while the manager looks for its task. Once the client is connected to the task's node, the manager
 * only relays bytes.
 */
import { untilAborted } from '#libs/concurrency';
import {
  channelPingMs,
  joinDuplexes,
  messageFrame,
  type ApiResponse,
  type ChannelExit,
  type ChannelMessage,
} from '#libs/docker-api';
import { describeError } from '#libs/model';
import type { Duplex } from 'node:stream';
import type { Access } from '../../api/routing/index.js';

/** How long one side has to read the remaining data and close, after the other side has disconnected. */
const lingerMs = 60_000;

export class WaitingClient {
  readonly #connection: Duplex;
  readonly #gone = new AbortController();
  readonly #pings = setInterval(() => this.#send({ type: 'ping' }), channelPingMs);
  #lastNotice = '';

  /** Takes over the connection. Errors thrown by `work` are sent to the client. */
  static async serve(
    response: ApiResponse,
    access: Access,
    work: (client: WaitingClient) => Promise<void>,
  ): Promise<void> {
    const client = new WaitingClient(response.hijack('application/vnd.docker.multiplexed-stream'));
    access.audit.recordNow?.();
    await work(client).catch((error: unknown) => client.exit({ code: 1, error: describeError(error) }));
  }

  private constructor(connection: Duplex) {
    this.#connection = connection;
    this.#watch(connection);
    connection.resume();
  }

  get gone(): AbortSignal {
    return this.#gone.signal;
  }

  notify(text: string): void {
    if (text !== this.#lastNotice) this.#send({ type: 'notice', text });
    this.#lastNotice = text;
  }

  exit(exit: ChannelExit): void {
    clearInterval(this.#pings);
    this.#send({ type: 'exit', ...exit });
    closeSoon(this.#connection.end());
  }

  /** Resolves when either side disconnects. */
  async join(node: Duplex): Promise<void> {
    clearInterval(this.#pings);
    if (this.gone.aborted) node.destroy();
    this.#watch(node);
    void joinDuplexes(this.#connection, node);
    await untilAborted(this.gone);
    closeSoon(node);
    closeSoon(this.#connection);
  }

  /** A channel is never half-closed, so the end of a side's data means that it has disconnected. */
  #watch(side: Duplex): void {
    for (const event of ['end', 'close', 'error']) side.on(event, () => this.#gone.abort());
    if (!side.readable) this.#gone.abort();
  }

  #send(message: ChannelMessage): void {
    if (this.#connection.writable) this.#connection.write(messageFrame(message));
  }
}

function closeSoon(side: Duplex): void {
  if (side.destroyed) return;
  const timer = setTimeout(() => side.destroy(), lingerMs).unref();
  side.once('close', () => clearTimeout(timer));
}

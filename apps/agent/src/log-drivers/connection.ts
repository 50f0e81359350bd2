/** A connection to a log server. It is opened when there is something to send, and reopened after a failure. */
import type { LogEndpoint } from '#libs/docker-api';
import { EnxameError } from '#libs/model';
import { createSocket, type Socket as DatagramSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect as netConnect, isIPv6, type Socket } from 'node:net';
import { connect as tlsConnect, type ConnectionOptions } from 'node:tls';
import type { DatagramRelay } from './datagram-relay.js';

const connectWaitMs = 10_000;
/** The connection is closed if the server accepts no data for this long. */
const writeWaitMs = 60_000;

export interface LogConnection {
  /** Resolves when the kernel has accepted the bytes and has room for more. Rejects if they may have been lost. */
  send(messages: readonly Buffer[]): Promise<void>;
  close(): void;
}

export function connectionTo(
  endpoint: LogEndpoint,
  ways: { tls(): ConnectionOptions; datagrams: DatagramRelay; plugin(name: string): Promise<Socket> },
): LogConnection {
  if (endpoint.kind === 'plugin') return new Stream(() => ways.plugin(endpoint.name));
  if (endpoint.kind === 'unixgram') return ways.datagrams.connect(endpoint.path);
  return endpoint.kind === 'udp'
    ? new Datagrams(endpoint)
    : new Stream(() => openStream(endpoint, () => ways.tls()));
}

class Datagrams implements LogConnection {
  readonly #endpoint: Extract<LogEndpoint, { kind: 'udp' | 'tcp' | 'tls' }>;
  #socket: DatagramSocket | undefined;

  constructor(endpoint: Extract<LogEndpoint, { kind: 'udp' | 'tcp' | 'tls' }>) {
    this.#endpoint = endpoint;
  }

  async send(messages: readonly Buffer[]): Promise<void> {
    const { host, port } = this.#endpoint;
    const socket = (this.#socket ??= createSocket(isIPv6(host) ? 'udp6' : 'udp4').on('error', () =>
      this.close(),
    ));
    for (const message of messages) {
      await new Promise<void>((resolve, reject) =>
        socket.send(message, port, host, (error) => (error ? reject(error) : resolve())),
      );
    }
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
  }
}

class Stream implements LogConnection {
  readonly #connect: () => Promise<Socket>;
  #socket: Socket | undefined;

  constructor(connect: () => Promise<Socket>) {
    this.#connect = connect;
  }

  async send(messages: readonly Buffer[]): Promise<void> {
    const socket = (this.#socket ??= await this.#open());
    await new Promise<void>((resolve, reject) => {
      const finish = (error?: Error | null): void => {
        clearTimeout(timer);
        socket.off('close', onClose);
        if (error) reject(error);
        else resolve();
      };
      const onClose = (): void =>
        finish(new EnxameError('unavailable', 'the log server closed the connection'));
      const timer = setTimeout(() => {
        socket.destroy();
        finish(new EnxameError('deadline-exceeded', 'the log server is not accepting data'));
      }, writeWaitMs);
      socket.once('close', onClose);
      socket.write(Buffer.concat(messages), finish);
    });
  }

  async #open(): Promise<Socket> {
    const socket = await this.#connect();
    socket.on('error', () => socket.destroy());
    socket.once('close', () => {
      if (this.#socket === socket) this.#socket = undefined;
    });
    return socket;
  }

  close(): void {
    this.#socket?.end();
    this.#socket = undefined;
  }
}

async function openStream(
  endpoint: Exclude<LogEndpoint, { kind: 'plugin' }>,
  tls: () => ConnectionOptions,
): Promise<Socket> {
  const isTls = endpoint.kind === 'tls';
  const socket = isTls
    ? tlsConnect({ host: endpoint.host, port: endpoint.port, ...tls() })
    : 'path' in endpoint
      ? netConnect(endpoint.path)
      : netConnect(endpoint.port, endpoint.host);
  const signal = AbortSignal.timeout(connectWaitMs);
  try {
    await once(socket, isTls ? 'secureConnect' : 'connect', { signal });
  } catch (error) {
    socket.destroy();
    throw error;
  }
  // Read and discard the server's data, so that a close by the server is noticed.
  return socket.resume();
}

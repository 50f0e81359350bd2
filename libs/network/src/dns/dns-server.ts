/** The node's DNS server on the link-local gateway, for the node itself and for containers whose shims pass on no queries. */
import { createSocket } from 'node:dgram';
import type { Socket as DatagramSocket } from 'node:dgram';
import { createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import { EnxameError, undivided, type FaultDomains } from '#libs/model';
import type { Responder } from './responder.js';
import { containStream, serveQueries } from './stream-queries.js';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

const tcpConnectionsMax = 256;
const bindAttemptsMax = 20;
const bindRetryMs = 100;

export interface DnsServerOptions {
  address: string;
  port: number;
  faults?: FaultDomains | undefined;
}

export class DnsServer {
  readonly #options: DnsServerOptions;
  readonly #responder: Responder;
  #datagrams: DatagramSocket | undefined;
  #streams: Server | undefined;
  readonly #connections = new Set<Socket>();

  constructor(options: DnsServerOptions, responder: Responder) {
    this.#options = options;
    this.#responder = responder;
  }

  /** Retries binding, because an earlier process on this node may take a moment to release the address. */
  async start(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#bind();
        return;
      } catch (cause) {
        await this.close();
        if (attempt === bindAttemptsMax || (cause as NodeJS.ErrnoException).code !== 'EADDRINUSE') {
          const place = `${this.#options.address}:${this.#options.port}`;
          throw new EnxameError('failed-precondition', `the DNS server cannot listen on ${place}`, { cause });
        }
        await sleep(bindRetryMs);
      }
    }
  }

  async #bind(): Promise<void> {
    const { address, port, faults = undivided } = this.#options;
    // A fault loses one query, which the client's resolver retries.
    const domain = { kind: 'names', name: 'datagrams', isOpen: () => true };
    const datagrams = faults.within(domain, () => createSocket('udp4'));
    this.#datagrams = datagrams;
    await once(datagrams.bind({ address, port }), 'listening');
    // Ignore later errors, which affect only one datagram, such as one to an unreachable client.
    datagrams.on('error', () => undefined);
    datagrams.on('message', (message, remote) => {
      void this.#responder.reply(message, remote, 'udp').then((response) => {
        // Some senders use source port 0, to which nothing can be sent.
        if (response && remote.port > 0 && this.#datagrams === datagrams)
          datagrams.send(response, remote.port, remote.address);
      });
    });
    const streams = createServer({ allowHalfOpen: true }, (socket) => {
      containStream(faults, socket, () => this.#serveStream(socket));
    });
    streams.maxConnections = tcpConnectionsMax;
    this.#streams = streams;
    await once(streams.listen({ host: address, port: datagrams.address().port }), 'listening');
    // Keep serving the other clients if one cannot be accepted for lack of descriptors.
    streams.on('error', () => undefined);
  }

  get port(): number {
    return this.#datagrams?.address().port ?? this.#options.port;
  }

  async close(): Promise<void> {
    const datagrams = this.#datagrams;
    const streams = this.#streams;
    this.#datagrams = undefined;
    this.#streams = undefined;
    for (const socket of this.#connections) socket.destroy();
    await Promise.allSettled([datagrams?.[Symbol.asyncDispose](), streams?.[Symbol.asyncDispose]()]);
  }

  #serveStream(socket: Socket): void {
    this.#connections.add(socket);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#connections.delete(socket));
    const address = socket.remoteAddress ?? '';
    serveQueries(socket, (message) => this.#responder.reply(message, { address }, 'tcp'));
  }
}

/**
 * Accepts the WebSockets of `/enxame/v1/live`. Each request on one becomes an HTTP request over an in-memory connection
 * to the token gate, so it gets the same checks and audit entries as one from the network.
 */
import { liveProtocol } from '#libs/api-client';
import { createApiServer, type Exchange } from '#libs/docker-api';
import type { Log } from '#libs/log';
import type { ClusterStore, FaultDomains } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { createServer } from 'node:http';
import { Duplex } from 'node:stream';
import { WebSocketServer } from 'ws';
import { clockToken, faultsToken, logToken, storeToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { TokenGate } from '../tokens/https/token-gate.js';
import { LiveConnection } from './live-connection.js';

const messageBytesMax = 256 * 1024;

@Injectable()
export class LiveConnections {
  readonly #inner = createServer();
  readonly #sockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: messageBytesMax,
    handleProtocols: () => liveProtocol,
  });

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) log: Log,
    @Inject(faultsToken) faults: FaultDomains,
    @Inject(TokenGate) gate: TokenGate,
  ) {
    createApiServer({
      routes: [],
      before: (exchange) => gate.answerApi(exchange).then(() => true),
      log: (error, request) => log('error', 'request failed', { request, error }),
      faults,
    }).attach(this.#inner);
  }

  /** The connection ends with the exchange: when its token is removed, or the manager stops or loses quorum. */
  open(exchange: Exchange, authorization: string): void {
    const { remoteAddress } = exchange.request.socket;
    const { store, clock } = this;
    this.#sockets.handleUpgrade(exchange.request, exchange.takeConnection(), Buffer.alloc(0), (socket) => {
      const connect = (): Duplex => this.#connect(remoteAddress);
      new LiveConnection(socket, { store, clock, authorization, connect }).start();
    });
  }

  #connect(remoteAddress: string | undefined): Duplex {
    const [client, server] = connectedPair();
    // The halves of a pair do not close each other. The client must still be able to read data that was written before
    // the close.
    client.once('close', () => server.destroy());
    server.once('close', () => client.push(null));
    this.#inner.emit('connection', Object.assign(server, { remoteAddress }));
    return client;
  }
}

/**
 * Replaces Node's `duplexPair`, which deadlocks when one half reads during the other's write. That happens when an
 * upgrade request's body is read.
 */
function connectedPair(): [Duplex, Duplex] {
  const resumes: ((() => void) | undefined)[] = [];
  const half = (own: 0 | 1, other: 0 | 1): Duplex =>
    new Duplex({
      read() {
        const resume = resumes[own];
        resumes[own] = undefined;
        resume?.();
      },
      write(chunk, _encoding, done) {
        if (pair[other].push(chunk)) done();
        else resumes[other] = done;
      },
      final(done) {
        pair[other].push(null);
        done();
      },
    });
  const pair: [Duplex, Duplex] = [half(0, 1), half(1, 0)];
  return pair;
}

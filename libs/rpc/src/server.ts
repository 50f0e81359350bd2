/**
 * A gRPC server with one port for callers with and without a certificate. grpc-js can only require a certificate from
 * every caller or from none. So TLS is handled by our own node:tls server, which requests a certificate, verifies it if
 * one is given, and passes the socket to grpc-js. Each method then gets the caller from `callerOf`, and decides whether
 * to serve a caller without a certificate.
 */
import {
  Server,
  ServerCredentials,
  type ConnectionInjector,
  type ServerUnaryCall,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer, type Server as TlsServer, type TLSSocket } from 'node:tls';
import type { ServerTls } from './credentials.js';
import { messageBytesMax } from './client.js';
import { Refusals } from './refusals.js';

export interface RpcService {
  definition: ServiceDefinition;
  implementation: UntypedServiceImplementation;
}

export interface RpcServerOptions {
  tls: ServerTls;
  services: readonly RpcService[];
  /** Called with the reason when a connection is refused. */
  log?: (message: string) => void;
}

/** The subject of the caller's certificate; it was signed by the cluster's root and was valid at the handshake. */
export interface CallerSubject {
  CN?: string | string[];
  OU?: string | string[];
  O?: string | string[];
}

const handshakeTimeoutMs = 10_000;
/** Each node has one connection, and managers have a few more. */
const connectionsMax = 20_000;

/** Undefined for a caller without a certificate. */
export function callerOf(
  call: Pick<ServerUnaryCall<unknown, unknown>, 'getAuthContext'>,
): CallerSubject | undefined {
  return call.getAuthContext().sslPeerCertificate?.subject as CallerSubject | undefined;
}

/** Returns the caller's IP address. */
export function hostOf(call: Pick<ServerUnaryCall<unknown, unknown>, 'getPeer'>): string {
  return call
    .getPeer()
    .replace(/:\d+$/, '')
    .replace(/^\[|\]$/g, '')
    .replace(/^::ffff:/, '');
}

export class RpcServer {
  readonly #options: RpcServerOptions;
  #grpc: Server | undefined;
  #injector: ConnectionInjector | undefined;
  #tls: TlsServer | undefined;
  readonly #sockets = new Set<TLSSocket>();
  readonly #refusals = new Refusals();

  constructor(options: RpcServerOptions) {
    this.#options = options;
  }

  /** Resolves with the port it listens on. */
  async listen(address: { host: string; port: number }): Promise<number> {
    const grpc = new Server({
      // These pings only clean up dead connections, because agents and managers have their own heartbeats. The timeout
      // is long because a reply is delayed while either end is busy, and with thousands of nodes it queues behind the
      // leader's other messages.
      'grpc.keepalive_time_ms': 60_000,
      'grpc.keepalive_timeout_ms': 60_000,
      // The channelz counters are never read, and would slow down every message.
      'grpc.enable_channelz': 0,
      'grpc.max_receive_message_length': messageBytesMax,
      'grpc.max_send_message_length': messageBytesMax,
    });
    for (const { definition, implementation } of this.#options.services) {
      grpc.addService(definition, implementation);
    }
    const injector = grpc.createConnectionInjector(ServerCredentials.createInsecure());
    const tls = createServer({
      ...this.#secureContext(this.#options.tls),
      minVersion: 'TLSv1.3',
      requestCert: true,
      rejectUnauthorized: false,
      ALPNProtocols: ['h2'],
      handshakeTimeout: handshakeTimeoutMs,
    });
    tls.maxConnections = connectionsMax;
    tls.on('secureConnection', (socket) => this.#accept(socket, injector));
    tls.on('tlsClientError', (error, socket) => {
      this.#options.log?.(`connection from ${socket.remoteAddress ?? 'unknown'} refused: ${error.message}`);
    });
    await once(tls.listen(address.port, address.host), 'listening');
    tls.on('error', (error) => this.#options.log?.(`the gRPC listener reported an error: ${error.message}`));
    this.#grpc = grpc;
    this.#injector = injector;
    this.#tls = tls;
    return (tls.address() as AddressInfo).port;
  }

  /** New connections see the new certificate; open ones keep theirs. */
  replaceCredentials(tls: ServerTls): void {
    this.#tls?.setSecureContext(this.#secureContext(tls));
  }

  /** Ends every connection. */
  async close(): Promise<void> {
    const tls = this.#tls;
    if (!tls) return;
    this.#tls = undefined;
    const closed = new Promise<void>((resolve) => tls.close(() => resolve()));
    this.#injector?.destroy();
    this.#grpc?.forceShutdown();
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  #secureContext(tls: ServerTls): { cert: string; key: string; ca: string } {
    return { cert: tls.certificatePem, key: tls.keyPem, ca: tls.rootCertificatePem };
  }

  #accept(socket: TLSSocket, injector: ConnectionInjector): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    const shown = Object.keys(socket.getPeerCertificate()).length > 0;
    if (shown && !socket.authorized) {
      this.#options.log?.(
        `connection from ${socket.remoteAddress ?? 'unknown'} refused: ${String(socket.authorizationError)}`,
      );
      this.#refusals.tell(socket);
      return;
    }
    injector.injectConnection(socket);
  }
}

/**
 * Tells clients why their certificate was refused, in the response to their first call. Just closing the connection
 * would look like an unreachable manager.
 */
import { EnxameError } from '#libs/model';
import { status } from '@grpc/grpc-js';
import { createServer, type Http2Server, type ServerHttp2Stream } from 'node:http2';
import type { TLSSocket } from 'node:tls';
import { codeTrailer, earlyCertificateReason } from './errors.js';

/** Time for the client to send a call and to read the answer. */
const lifeMsMax = 5_000;

const reasons: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'it has expired',
  CERT_NOT_YET_VALID: earlyCertificateReason,
};

/** `rule` is the node:tls code for what is wrong with the certificate. */
export function refusalOf(rule: string): EnxameError {
  const reason = reasons[rule] ?? "it is not signed by this cluster's root CA";
  return new EnxameError('unauthorized', `certificate rejected: ${reason} (${rule})`);
}

export class Refusals {
  readonly #server: Http2Server = createServer();

  constructor() {
    this.#server.on('stream', (stream) => {
      stream.on('error', () => undefined);
      answer(stream);
    });
    this.#server.on('sessionError', () => undefined);
  }

  /** Takes the socket over, and closes it. */
  tell(socket: TLSSocket): void {
    const timer = setTimeout(() => socket.destroy(), lifeMsMax);
    socket.once('close', () => clearTimeout(timer));
    this.#server.emit('connection', socket);
  }
}

/** Answers a call with a gRPC status. */
function answer(stream: ServerHttp2Stream): void {
  const socket = stream.session?.socket as TLSSocket | undefined;
  const { code, message } = refusalOf(String(socket?.authorizationError));
  const headers = {
    ':status': 200,
    'content-type': 'application/grpc+proto',
    'grpc-status': String(status.UNAUTHENTICATED),
    'grpc-message': encodeURI(message),
    [codeTrailer]: code,
  };
  stream.respond(headers, { endStream: true });
  stream.session?.close();
}

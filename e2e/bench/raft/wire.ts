/**
 * Unary gRPC calls on bare HTTP/2, server and client: at these rates a gRPC library would be most of what is
 * measured, on either side.
 */
import {
  type ClientHttp2Session,
  connect,
  createServer,
  type Http2Server,
  type ServerHttp2Stream,
} from 'node:http2';

export const prefixBytes = 5;
const contentType = 'application/grpc';
const unimplemented = '12';
const unavailable = '14';

export const respondHeaders = { ':status': 200, 'content-type': contentType };

export function requestHeaders(path: string): Record<string, string> {
  return { ':method': 'POST', ':path': path, 'content-type': contentType, te: 'trailers' };
}

export function frame(message: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(prefixBytes + message.length);
  bytes.writeUInt8(0, 0);
  bytes.writeUInt32BE(message.length, 1);
  bytes.set(message, prefixBytes);
  return bytes;
}

function unframe(chunks: readonly Buffer[]): Buffer {
  const bytes = chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks);
  return bytes.subarray(prefixBytes, prefixBytes + bytes.readUInt32BE(1));
}

function isWhole(bytes: Buffer): boolean {
  return bytes.length >= prefixBytes && bytes.length >= prefixBytes + bytes.readUInt32BE(1);
}

export type Handler = (request: Buffer) => Promise<Uint8Array>;

export function createKvServer(
  handlers: Readonly<Record<string, Handler>>,
  streams: Readonly<Record<string, (stream: ServerHttp2Stream) => void>>,
): Http2Server {
  const server = createServer();
  server.on('stream', (stream, headers) => {
    const path = String(headers[':path']);
    if (path in streams) return streams[path]?.(stream);
    serveCall(stream, handlers[path]);
  });
  return server;
}

function serveCall(stream: ServerHttp2Stream, handler: Handler | undefined): void {
  let status: Record<string, string> = { 'grpc-status': '0' };
  const refuse = (code: string, message: string): void => {
    status = { 'grpc-status': code, 'grpc-message': encodeURIComponent(message) };
    if (!stream.destroyed) stream.end();
  };
  stream.on('error', () => undefined);
  stream.on('wantTrailers', () => stream.sendTrailers(status));
  // Send the response headers early, so that this overlaps with handling the call.
  stream.respond(respondHeaders, { waitForTrailers: true });
  let received: Buffer | undefined;
  stream.on('data', (chunk: Buffer) => {
    received = received === undefined ? chunk : Buffer.concat([received, chunk]);
    // Handle the request as soon as it is complete, without waiting for the stream's `end` event.
    if (!isWhole(received)) return;
    if (handler === undefined) return refuse(unimplemented, 'no such method');
    handler(unframe([received])).then(
      (response) => {
        if (!stream.destroyed) stream.end(frame(response));
      },
      (error: Error) => refuse(unavailable, error.message),
    );
  });
}

export class UnaryClient {
  readonly #session: ClientHttp2Session;

  /** `target` is host:port. */
  constructor(target: string) {
    this.#session = connect(`http://${target}`);
    // Session errors can be ignored here, because each call also receives them.
    this.#session.on('error', () => undefined);
  }

  /** If the call fails, rejects with the server's error message. */
  call(path: string, request: Uint8Array, timeoutMs = 30_000): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const stream = this.#session.request(requestHeaders(path));
      const chunks: Buffer[] = [];
      let status: string | undefined;
      let words = 'the connection is gone';
      const heed = (headers: Record<string, unknown>): void => {
        if (headers['grpc-status'] === undefined) return;
        status = String(headers['grpc-status']);
        words = decodeURIComponent(String(headers['grpc-message'] ?? `status ${status}`));
      };
      stream.on('response', heed);
      stream.on('trailers', heed);
      stream.on('data', (chunk: Buffer) => chunks.push(chunk));
      stream.on('error', (error) => {
        words = error.message;
      });
      stream.on('close', () => (status === '0' ? resolve(unframe(chunks)) : reject(new Error(words))));
      stream.setTimeout(timeoutMs, () => stream.close());
      stream.end(frame(request));
    });
  }

  close(): void {
    this.#session.destroy();
  }
}

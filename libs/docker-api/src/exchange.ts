/**
 * An exchange is one request on a connection, before routing. Plain requests and upgrade requests have the same shape,
 * so routing, error handling and proxying are written once.
 */
import { EnxameError, invalidArgument } from '#libs/model';
import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Readable, type Duplex } from 'node:stream';
import { decodeChunks } from './chunked-body.js';
import type { ApiRequest } from './contract.js';

export type Caller = ApiRequest['caller'];

export interface Exchange {
  readonly request: IncomingMessage;
  /** Writes to the same connection. Also available for an upgrade request. */
  readonly response: ServerResponse;
  readonly body: Readable;
  /** The client asked to upgrade; its body has been read already. */
  readonly upgrade: boolean;
  readonly version: readonly [number, number];
  /** Path without version prefix and query. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly caller: Caller;
  /** Aborts if the client disconnects before the response is complete. */
  readonly signal: AbortSignal;
  /** Takes the connection over from the HTTP server. Nothing has been written to it yet. */
  takeConnection(): Duplex;
}

const upgradeBodyBytesMax = 1024 * 1024;
const upgradeBodyWaitMs = 30_000;
const firstChunkWaitMs = 200;

export type RequestTarget = Pick<Exchange, 'version' | 'path' | 'query' | 'caller'>;

/** Owner of the abort signal, and of connections that are taken over. */
export interface ExchangeOwner {
  abort: AbortController;
  /** Called with a connection once HTTP has released it. */
  take(connection: Duplex): void;
}

export function plainExchange(
  request: IncomingMessage,
  response: ServerResponse,
  target: RequestTarget,
  { abort, take }: ExchangeOwner,
): Exchange {
  const onClose = (): void => {
    if (!response.writableFinished) abort.abort();
  };
  response.once('close', onClose);
  return {
    ...target,
    request,
    response,
    body: request,
    upgrade: false,
    signal: abort.signal,
    takeConnection() {
      const socket = request.socket;
      response.off('close', onClose);
      response.detachSocket(socket);
      releaseFromParser(socket);
      take(socket);
      socket.once('close', () => abort.abort());
      return socket;
    },
  };
}

/** Creates a response on a connection that Node's HTTP server has released. */
export function responseOn(request: IncomingMessage, socket: Duplex): ServerResponse {
  const response = new ServerResponse(request);
  response.shouldKeepAlive = false;
  // Node's types require a net.Socket, but TLS sockets and other duplex streams work too.
  response.assignSocket(socket as Socket);
  response.once('finish', () => {
    response.detachSocket(socket as Socket);
    socket.end();
    // The client may still be sending: without a reader its bytes would hold the connection open.
    socket.resume();
  });
  return response;
}

export function upgradeExchange(
  request: IncomingMessage,
  response: ServerResponse,
  socket: Duplex,
  body: Buffer,
  target: RequestTarget,
  { abort }: Pick<ExchangeOwner, 'abort'>,
): Exchange {
  socket.once('close', () => abort.abort());
  return {
    ...target,
    request,
    response,
    body: Readable.from(body.length === 0 ? [] : [body], { objectMode: false }),
    upgrade: true,
    signal: abort.signal,
    takeConnection() {
      response.detachSocket(socket as Socket);
      return socket;
    },
  };
}

/**
 * Reads a request body that Node left on the connection because the request asks to upgrade. Part of it may be in
 * `head`, part still to come; what follows the body is put back for whoever takes the connection over.
 */
export async function readUpgradeBody(
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
): Promise<Buffer> {
  if (head.length > 0) socket.unshift(head);
  if (request.headers['transfer-encoding'] !== undefined) return readChunked(socket);
  const length = Number(request.headers['content-length'] ?? 0);
  if (!Number.isSafeInteger(length) || length < 0 || length > upgradeBodyBytesMax) {
    throw invalidArgument(
      `the body of a request with an Upgrade header must not exceed ${upgradeBodyBytesMax} bytes`,
    );
  }
  if (length === 0) return Buffer.alloc(0);
  return readExactly(socket, length);
}

function readExactly(socket: Duplex, length: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let missing = length;
  return readUntil(socket, upgradeBodyWaitMs, () => {
    while (missing > 0) {
      const chunk = socket.read(Math.min(missing, socket.readableLength)) as Buffer | null;
      if (chunk === null || chunk.length === 0) return undefined;
      chunks.push(chunk);
      missing -= chunk.length;
    }
    return Buffer.concat(chunks);
  });
}

/**
 * Reads a chunked body, or returns an empty one if nothing arrives at first. Node clients send `Transfer-Encoding:
 * chunked` whenever the length is unknown, and for `attach` they end the body only after the response.
 */
async function readChunked(socket: Duplex): Promise<Buffer> {
  const first = await readUntil(socket, firstChunkWaitMs, () =>
    socket.readableLength > 0 ? true : undefined,
  ).catch((error: unknown) => {
    if (error instanceof EnxameError && error.code === 'deadline-exceeded') return false;
    throw error;
  });
  if (!first) return Buffer.alloc(0);
  let received: Buffer = Buffer.alloc(0);
  return readUntil(socket, upgradeBodyWaitMs, () => {
    const more = socket.read() as Buffer | null;
    if (more === null) return undefined;
    received = Buffer.concat([received, more]);
    const decoded = decodeChunks(received, upgradeBodyBytesMax);
    if (decoded === undefined) return undefined;
    if (decoded.rest.length > 0) socket.unshift(decoded.rest);
    return decoded.body;
  });
}

/** Calls `take` whenever there is something to read, until it returns a value. */
function readUntil<T>(socket: Duplex, waitMs: number, take: () => T | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const deadline = setTimeout(
      () => finish(new EnxameError('deadline-exceeded', 'timed out waiting for the request body')),
      waitMs,
    );
    function finish(outcome: EnxameError | { value: T }): void {
      clearTimeout(deadline);
      socket.off('readable', onReadable);
      socket.off('close', onClose);
      socket.off('end', onClose);
      if (outcome instanceof EnxameError) reject(outcome);
      else resolve(outcome.value);
    }
    function onReadable(): void {
      try {
        const value = take();
        if (value !== undefined) finish({ value });
      } catch (error) {
        finish(error as EnxameError);
      }
    }
    function onClose(): void {
      finish(invalidArgument('the connection closed before the request body was complete'));
    }
    socket.on('readable', onReadable);
    socket.on('close', onClose);
    socket.on('end', onClose);
    onReadable();
  });
}

/**
 * Clients that hijack without asking to upgrade (Docker before 1.21) keep writing raw bytes to the connection. Node's
 * server would parse them as another request, so its listeners are removed. Adding a `data` listener first makes Node
 * detach its native parser from the socket.
 */
function releaseFromParser(socket: Socket): void {
  const nothing = (): void => undefined;
  socket.on('data', nothing);
  for (const event of ['data', 'end', 'drain', 'timeout', 'error', 'close']) socket.removeAllListeners(event);
  socket.on('error', nothing);
  socket.setTimeout(0);
  // Leave the socket neither flowing nor paused, as Node does for upgraded connections, so that the first reader starts
  // the flow.
  socket.pause();
  (socket as { readableFlowing: boolean | null }).readableFlowing = null;
}

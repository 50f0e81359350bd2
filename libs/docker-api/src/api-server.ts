/** Adds routing, error responses and connection hijacking to Node's HTTP server, for any number of listeners. */
import {
  EnxameError,
  errorCodeHeader,
  errorCodeOf,
  isEnxameError,
  undivided,
  type FaultDomains,
} from '#libs/model';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Server as TlsServer } from 'node:https';
import type { Duplex } from 'node:stream';
import { requestOf, responseOf, sendJson } from './api-exchange.js';
import { splitVersion } from './api-version.js';
import {
  type Caller,
  type Exchange,
  plainExchange,
  readUpgradeBody,
  responseOn,
  upgradeExchange,
} from './exchange.js';
import type { Route } from './contract.js';
import { RequestDomain } from './request-domain.js';
import { createRouteTable } from './route-table.js';

export interface ApiServerOptions {
  routes: readonly Route[];
  /** Called for every request before routing. Returns true if it handles the request. */
  before?: (exchange: Exchange) => Promise<boolean>;
  /** Called for requests that match no route. Returns true if it handles the request. */
  fallback?: (exchange: Exchange) => Promise<boolean>;
  /** Identifies the client of a connection. If it throws, the client receives the error. */
  caller?: (connection: Duplex) => Caller;
  /** Headers added to every response, such as Docker's `Api-Version`. */
  headers?: () => Record<string, string>;
  /** Receives unexpected errors, with the request's method and URL. */
  log?: (error: unknown, what: string) => void;
  /**
   * Gives each request its own fault domain, which also owns the connection if the request hijacks it. By default, an
   * uncaught error ends the process.
   */
  faults?: FaultDomains;
}

export interface ApiServer {
  /** Answers the requests of this server and sets its timeouts. Call it once for each listener. */
  attach(server: Server | TlsServer): void;
  /** Closes every attached server and all open connections, including hijacked ones. */
  close(): Promise<void>;
}

const headersWaitMs = 60_000;
/** Longer than the idle timeout of the clients' connection pools, so that the server never closes first. */
const keepAliveMs = 90_000;
/**
 * The same limit as Go's: list requests can have many filters, and credentials are long. Node reads the limit when a
 * connection opens.
 */
const limits = { maxHeaderSize: 1024 * 1024 };
const unreadBodyBytesMax = 256 * 1024;
const unreadBodyWaitMs = 500;

export function createApiServer(options: ApiServerOptions): ApiServer {
  const table = createRouteTable(options.routes);
  const faults = options.faults ?? undivided;

  async function dispatch(exchange: Exchange): Promise<void> {
    if (options.before !== undefined && (await options.before(exchange))) return;
    // Docker answers OPTIONS on every path: browsers send it before a request to another site (CORS).
    if (exchange.request.method === 'OPTIONS') return responseOf(exchange).empty(200);
    const found = table.find(exchange.request.method ?? 'GET', exchange.path);
    if (found !== undefined) {
      const request = requestOf(exchange, found.params);
      await found.route.handler(request, responseOf(exchange));
      return;
    }
    if (options.fallback !== undefined && (await options.fallback(exchange))) return;
    throw new EnxameError('not-found', 'page not found');
  }

  function target(request: IncomingMessage, connection: Duplex) {
    const url = request.url ?? '/';
    const at = url.indexOf('?');
    const rawPath = at < 0 ? url : url.slice(0, at);
    const query = new URLSearchParams(at < 0 ? '' : url.slice(at + 1));
    const caller = options.caller?.(connection) ?? { kind: 'local' as const };
    return { ...splitVersion(rawPath), query, caller };
  }

  function answerHeaders(response: ServerResponse): void {
    for (const [name, value] of Object.entries(options.headers?.() ?? {})) response.setHeader(name, value);
  }

  async function onRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    answerHeaders(response);
    const domain = new RequestDomain(request, request.socket);
    domain.answersWith(response, (error) => answerError(error, request, response, domain));
    const owner = { abort: domain.abort, take: (connection: Duplex) => faults.adopt(connection) };
    try {
      await faults.contain(domain, async () => {
        faults.adopt(request);
        faults.adopt(response);
        await dispatch(plainExchange(request, response, target(request, request.socket), owner));
      });
    } catch (error) {
      if (!response.headersSent && !domain.isTaken) await restOfBody(request);
      answerError(error, request, response, domain);
    }
  }

  async function onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    socket.on('error', () => socket.destroy());
    const domain = new RequestDomain(request, socket);
    let response: ServerResponse | undefined;
    try {
      await faults.contain(domain, async () => {
        faults.adopt(socket);
        const body = await readUpgradeBody(request, socket, head);
        const answer = responseOn(request, socket);
        response = answer;
        domain.answersWith(answer, (error) => answerError(error, request, answer, domain));
        answerHeaders(response);
        await dispatch(upgradeExchange(request, response, socket, body, target(request, socket), domain));
      });
    } catch (error) {
      if (!socket.destroyed) answerError(error, request, response ?? responseOn(request, socket), domain);
    }
  }

  function answerError(
    error: unknown,
    request: IncomingMessage,
    response: ServerResponse,
    domain: RequestDomain,
  ): void {
    reportUnexpected(error, request);
    if (response.headersSent || response.destroyed || domain.isTaken) domain.cut();
    else {
      const status = isEnxameError(error) ? error.httpStatus : 500;
      const message = error instanceof Error ? error.message : String(error);
      // Close the connection, so that the unread body is not parsed as the next request.
      if (!request.complete) response.setHeader('Connection', 'close');
      response.setHeader(errorCodeHeader, errorCodeOf(error));
      sendJson(response, status, { message });
    }
    domain.answered(error);
  }

  function reportUnexpected(error: unknown, request: IncomingMessage): void {
    const unexpected = !isEnxameError(error) || error.code === 'internal' || error.code === 'data-damaged';
    if (unexpected) options.log?.(error, `${request.method} ${request.url}`);
  }

  const servers = new Set<Server | TlsServer>();
  const connections = new Set<Duplex>();

  return {
    attach(server) {
      servers.add(server);
      server.on('connection', (connection: Duplex) => {
        connections.add(connection);
        connection.once('close', () => connections.delete(connection));
      });
      Object.assign(server, limits);
      server.requestTimeout = 0;
      server.headersTimeout = headersWaitMs;
      server.keepAliveTimeout = keepAliveMs;
      server.timeout = 0;
      server.on('request', (request, response) => void onRequest(request, response));
      server.on('upgrade', (request, socket, head) => void onUpgrade(request, socket, head));
      server.on('clientError', (error: NodeJS.ErrnoException, socket: Duplex) => {
        if (error.code === 'ECONNRESET' || !socket.writable) {
          socket.destroy();
          return;
        }
        const body = JSON.stringify({ message: `malformed HTTP request: ${error.message}` });
        socket.end(
          `HTTP/1.1 ${error.code === 'HPE_HEADER_OVERFLOW' ? '431 Request Header Fields Too Large' : '400 Bad Request'}\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\nConnection: close\r\n\r\n${body}`,
        );
      });
    },
    async close() {
      const closed = [...servers].map(
        (server) => new Promise<void>((resolve) => server.close(() => resolve())),
      );
      // Node does not track hijacked connections, or those still in the TLS handshake.
      for (const connection of connections) connection.destroy();
      await Promise.all(closed);
    },
  };
}

/**
 * Discards the rest of a short request body. If the server responds and closes while the client is still sending, the
 * client may see only a broken pipe. Gives up on a long or slow body.
 */
function restOfBody(request: IncomingMessage): Promise<void> {
  if (request.complete || request.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    let bytes = 0;
    const done = (): void => {
      clearTimeout(timer);
      request.off('data', count);
      for (const name of ['end', 'close', 'error']) request.off(name, done);
      resolve();
    };
    const count = (chunk: Buffer): void => {
      bytes += chunk.length;
      if (bytes > unreadBodyBytesMax) done();
    };
    const timer = setTimeout(done, unreadBodyWaitMs);
    for (const name of ['end', 'close', 'error']) request.once(name, done);
    request.on('data', count);
    request.resume();
  });
}

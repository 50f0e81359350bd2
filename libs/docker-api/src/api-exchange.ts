/** Wraps an exchange in the request and response objects that route handlers receive. */
import { readBytes } from '#libs/http';
import { EnxameError, invalidArgument } from '#libs/model';
import type { IncomingHttpHeaders, ServerResponse } from 'node:http';
import { Readable, type Duplex } from 'node:stream';
import type { Exchange } from './exchange.js';
import { whyNotJson } from './json-syntax.js';
import type { ApiRequest, ApiResponse } from './contract.js';

/** Far larger than any hand-written spec, yet small enough not to strain the process. */
export const jsonBodyBytesMax = 4 * 1024 * 1024;

const exchanges = new WeakMap<ApiRequest, Exchange>();

/** The exchange behind a request, for handlers that pass it on to another server with `proxyTo`. */
export function exchangeOf(request: ApiRequest): Exchange {
  const exchange = exchanges.get(request);
  if (exchange === undefined)
    throw new Error('internal error: cannot find the HTTP connection of an API request');
  return exchange;
}

export function requestOf(exchange: Exchange, params: Record<string, string>): ApiRequest {
  const request: ApiRequest = {
    method: exchange.request.method ?? 'GET',
    path: exchange.path,
    version: exchange.version,
    params,
    query: exchange.query,
    headers: exchange.request.headers,
    json: async () => {
      requireJson(exchange.request.headers);
      return readJson(exchange.body, exchange.request.headers['content-length']);
    },
    raw: exchange.body,
    signal: exchange.signal,
    caller: exchange.caller,
  };
  exchanges.set(request, exchange);
  return request;
}

/** Like Docker, rejects a body without reading it if its Content-Type is missing or is not JSON. */
function requireJson(headers: IncomingHttpHeaders): void {
  if (!hasBody(headers)) return;
  if (mediaTypeOf(headers) === '') {
    throw invalidArgument('malformed Content-Type header (): mime: no media type');
  }
  refuseOtherTypes(headers);
}

function hasBody(headers: IncomingHttpHeaders): boolean {
  return Number(headers['content-length'] ?? 0) > 0 || headers['transfer-encoding'] !== undefined;
}

function mediaTypeOf(headers: IncomingHttpHeaders): string {
  return (headers['content-type'] ?? '').split(';')[0]?.trim().toLowerCase() ?? '';
}

/** Throws if the body's Content-Type is not JSON. A body without a Content-Type is assumed to be JSON. */
export function refuseOtherTypes(headers: IncomingHttpHeaders): void {
  const type = mediaTypeOf(headers);
  if (type === '' || type === 'application/json' || !hasBody(headers)) return;
  throw invalidArgument(`unsupported Content-Type header (${type}): must be 'application/json'`);
}

/**
 * Reads the whole body as JSON. Returns undefined if it is empty. Throws `invalid-argument` if it is too large or not
 * JSON.
 */
export async function readJson(body: Readable, contentLength: string | undefined): Promise<unknown> {
  return parseJson(await readBody(body, contentLength));
}

/**
 * Returns the body as JSON, and a copy of the exchange whose body can be read again. For handlers that may have to
 * forward the request.
 */
export function peekJson(request: ApiRequest): Promise<{ body: unknown; exchange: Exchange }> {
  return peekJsonOf(exchangeOf(request));
}

/** Like `peekJson`, for use before the request is routed. */
export async function peekJsonOf(exchange: Exchange): Promise<{ body: unknown; exchange: Exchange }> {
  requireJson(exchange.request.headers);
  const bytes = await readBody(exchange.body, exchange.request.headers['content-length']);
  return { body: parseJson(bytes), exchange: { ...exchange, body: Readable.from([bytes]) } };
}

/** Throws if the Content-Length is over the limit, so that none of the body is read or forwarded. */
export function requireJsonSize(contentLength: string | undefined): void {
  if (Number(contentLength ?? 0) > jsonBodyBytesMax) throw tooLarge();
}

async function readBody(body: Readable, contentLength: string | undefined): Promise<Buffer> {
  requireJsonSize(contentLength);
  const bytes = await readBytes(body, jsonBodyBytesMax);
  if (bytes === undefined) throw tooLarge();
  return bytes;
}

function parseJson(bytes: Buffer): unknown {
  // Like Go's decoder, treat a body of only whitespace as empty.
  if (/^\s*$/.test(bytes.toString('latin1', 0, 64)) && bytes.toString('utf8').trim() === '') return undefined;
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch (error) {
    throw new EnxameError('invalid-argument', whyNotJson(bytes.toString('utf8')), { cause: error });
  }
}

function tooLarge(): EnxameError {
  return invalidArgument(`the request body is larger than the limit of ${jsonBodyBytesMax} bytes`);
}

export function sendJson(
  response: ServerResponse,
  status: number,
  body: unknown,
  headers?: Record<string, string>,
): void {
  const text = Buffer.from(`${JSON.stringify(body)}\n`);
  response.writeHead(status, {
    'Content-Type': 'application/json',
    'Content-Length': text.length,
    ...headers,
  });
  response.end(text);
}

export function responseOf(exchange: Exchange): ApiResponse {
  const { response } = exchange;
  return {
    json: (status, body, headers) => sendJson(response, status, body, headers),
    empty(status, headers) {
      const mayCarryBody = status !== 204 && status !== 304;
      response.writeHead(status, { ...(mayCarryBody ? { 'Content-Length': '0' } : {}), ...headers });
      response.end();
    },
    stream(status, headers) {
      response.writeHead(status, headers);
      response.flushHeaders();
      return response;
    },
    hijack: (contentType) => hijack(exchange, contentType),
  };
}

function hijack(exchange: Exchange, contentType: string): Duplex {
  const connection = exchange.takeConnection();
  // Node sees an upgrade only if `Connection: Upgrade` is also set. For Docker, the `Upgrade` header is enough.
  const upgrades = exchange.upgrade || exchange.request.headers.upgrade !== undefined;
  const head = upgrades
    ? ['HTTP/1.1 101 UPGRADED', `Content-Type: ${contentType}`, 'Connection: Upgrade', 'Upgrade: tcp']
    : ['HTTP/1.1 200 OK', `Content-Type: ${contentType}`];
  connection.write(`${head.join('\r\n')}\r\n\r\n`);
  return connection;
}

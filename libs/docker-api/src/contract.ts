/**
 * The wire conventions of the Docker Engine API, shared by the API servers of the agent and the manager: how a route is
 * declared, what a handler receives, and how it responds, streams or hijacks the connection.
 */
import type { IncomingHttpHeaders, ServerResponse } from 'node:http';
import type { Duplex, Readable } from 'node:stream';

export interface ApiRequest {
  method: string;
  /** Path without the version prefix and the query. */
  path: string;
  /** `[1, 50]` from `/v1.50/...`; the newest supported one when the path has no prefix. */
  version: readonly [number, number];
  params: Record<string, string>;
  query: URLSearchParams;
  headers: IncomingHttpHeaders;
  /**
   * Reads the whole body as JSON. Returns undefined if it is empty. Throws `invalid-argument` if it is too large or not
   * JSON, or if its Content-Type is missing or is not JSON.
   */
  json(): Promise<unknown>;
  /** The body as a stream, for tar uploads. Use either this or `json`. */
  raw: Readable;
  /** Aborts when the client is gone. */
  signal: AbortSignal;
  /**
   * A node identified by its certificate, or `local`: the default on a server that does not identify its callers. That
   * includes the local socket, whose clients count as root, and servers that check tokens themselves.
   */
  caller: { kind: 'local' } | { kind: 'node'; nodeId: string; role: 'manager' | 'worker' };
}

export interface ApiResponse {
  json(status: number, body: unknown, headers?: Record<string, string>): void;
  empty(status: number, headers?: Record<string, string>): void;
  /** Sends the headers now and returns the response to write chunks to. Each write is flushed. */
  stream(status: number, headers: Record<string, string>): ServerResponse;
  /**
   * Takes over the connection. Responds with `101 UPGRADED` if the client asked to upgrade, and with `200` otherwise.
   * Any bytes that the client already sent after its request body are read from the duplex first. The duplex is
   * half-open: the client may end its side and still receive.
   */
  hijack(
    contentType: 'application/vnd.docker.raw-stream' | 'application/vnd.docker.multiplexed-stream',
  ): Duplex;
}

export interface Route {
  method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE';
  /**
   * `/containers/:id/json`. `:name+` takes slashes, too: `/images/:name+/json`. Literal segments win over
   * parameters.
   */
  path: string;
  handler(request: ApiRequest, response: ApiResponse): Promise<void>;
}

/** Docker's filters, whichever of the two encodings the client used. */
export type Filters = ReadonlyMap<string, readonly string[]>;

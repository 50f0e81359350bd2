/** The typed client of a cluster's API: `/enxame/v1/` by operation name, Docker's routes by path. */
import type { ErrorCode } from '#libs/model';
import { routes, type Operations } from './generated/operations.js';
import type { Transport, TransportResponse } from './transport.js';

/** The server answered with an error status. The message is the server's. */
export class ApiError extends Error {
  readonly status: number;
  /** Absent if a proxy answered, and on the dashboard's WebSocket. */
  readonly code: ErrorCode | undefined;

  constructor(status: number, message: string, code?: string) {
    super(message);
    this.name = 'ApiError';
    this.status = status;
    // The dashboard needs this code, so it is also recognized by Docker's fixed words.
    this.code =
      (code as ErrorCode | undefined) ??
      (message.includes('update out of sequence') ? 'version-mismatch' : undefined);
  }
}

type QueryValue = string | number | boolean;

export interface RequestOptions {
  /** An array becomes a repeated parameter. */
  query?: Record<string, QueryValue | readonly QueryValue[] | undefined>;
  /** Sent as JSON. */
  body?: unknown;
  /** A raw body, such as an archive, that is sent instead of `body`. */
  upload?: AsyncIterable<Uint8Array>;
  headers?: Record<string, string>;
  signal?: AbortSignal;
}

export interface TextResponse {
  status: number;
  body: string;
}

type NamesWith<Key extends string> = {
  [Name in keyof Operations]: Key extends keyof Operations[Name] ? Name : never;
}[keyof Operations];
type Result<Name extends keyof Operations, Key extends string> = Operations[Name][Key &
  keyof Operations[Name]];
type Input<Name extends keyof Operations> = Operations[Name]['request'] & { signal?: AbortSignal };
/** The argument may be left out if the operation requires nothing. */
type Arguments<Name extends keyof Operations> = object extends Input<Name> ? [Input<Name>?] : [Input<Name>];

export class ApiClient {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** `client.call('removeToken', { params: { name: 'ci' } })` */
  async call<Name extends NamesWith<'response'>>(
    name: Name,
    ...[input]: Arguments<Name>
  ): Promise<Result<Name, 'response'>> {
    return jsonOf(await this.#operation(name, input ?? {}));
  }

  /** Yields the lines of a streaming operation until the server ends it or the signal aborts. */
  async *stream<Name extends NamesWith<'line'>>(
    name: Name,
    ...[input]: Arguments<Name>
  ): AsyncGenerator<Result<Name, 'line'>, void> {
    const { body } = await this.#operation(name, input ?? {});
    yield* jsonLines<Result<Name, 'line'>>(body);
  }

  /** Calls any route that returns JSON or nothing, such as Docker's. */
  async json<T = void>(method: string, path: string, options?: RequestOptions): Promise<T> {
    return jsonOf(await this.open(method, path, options));
  }

  /** Calls any route and leaves reading the body to the caller. Throws `ApiError` for a status from 400 up. */
  async open(method: string, path: string, options: RequestOptions = {}): Promise<TransportResponse> {
    const response = await this.#send(method, path, options);
    if (response.status < 400) return response;
    throw new ApiError(
      response.status,
      messageOf(await textOf(response)) || `HTTP status ${response.status}`,
      response.errorCode,
    );
  }

  /** Like `open`, but returns the status and the body as text, and does not throw for an error status. */
  async text(method: string, path: string, options: RequestOptions = {}): Promise<TextResponse> {
    const response = await this.#send(method, path, options);
    return { status: response.status, body: await textOf(response) };
  }

  #send(method: string, path: string, options: RequestOptions): Promise<TransportResponse> {
    const { body, upload, headers, query = {}, signal } = options;
    return this.#transport({
      method,
      path: path + queryString(query),
      headers: { ...(body === undefined ? {} : { 'content-type': 'application/json' }), ...headers },
      body: body === undefined ? upload : JSON.stringify(body),
      signal,
    });
  }

  #operation(name: keyof Operations, input: object): Promise<TransportResponse> {
    return this.open(routes[name][0], pathOf(name, input), { ...input, query: {} });
  }
}

/** Parses a body of one JSON document per line as it arrives. */
export async function* jsonLines<T>(body: TransportResponse['body']): AsyncGenerator<T, void> {
  const decoder = new TextDecoder();
  let rest = '';
  for await (const chunk of body) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) yield JSON.parse(line) as T;
  }
}

/** The path of an operation, with its parameters and query string filled in. */
export function pathOf<Name extends keyof Operations>(
  name: Name,
  request: Operations[Name]['request'],
): string {
  const { params = {}, query = {} } = request as RequestOptions & { params?: Record<string, string> };
  const path = routes[name][1].replace(/\{(\w+)\}/g, (_match, key: string) =>
    encodeURIComponent(params[key] ?? ''),
  );
  return path + queryString(query);
}

function queryString(query: NonNullable<RequestOptions['query']>): string {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    [value ?? []].flat().map((each): [string, string] => [name, String(each)]),
  );
  return pairs.length === 0 ? '' : `?${new URLSearchParams(pairs).toString()}`;
}

async function textOf({ body }: TransportResponse): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  for await (const chunk of body) text += decoder.decode(chunk, { stream: true });
  return text + decoder.decode();
}

async function jsonOf<T>(response: TransportResponse): Promise<T> {
  const text = await textOf(response);
  return (text.trim() === '' ? undefined : JSON.parse(text)) as T;
}

/** The message in the body of an error response. */
export function messageOf(text: string): string {
  try {
    return String((JSON.parse(text) as { message?: unknown }).message ?? text);
  } catch {
    // A proxy in between may answer with plain text.
    return text.trim();
  }
}

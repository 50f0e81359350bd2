/** Sends an HTTP request and follows redirects as Go does, choosing the proxy separately for each URL. */
import { EnxameError } from '#libs/model';
import type { Readable } from 'node:stream';
import { request, type Dispatcher } from 'undici';
import type { Route } from './outbound.js';
import { transportError } from './transport-error.js';

const redirectsMax = 10;

export type Method = 'GET' | 'HEAD' | 'POST' | 'PATCH' | 'PUT';
export type Answer = Dispatcher.ResponseData;

export interface Exchange {
  method: Method;
  url: string;
  headers?: Record<string, string>;
  /** Called for each request, because a stream can be read only once. */
  body?: (() => Buffer | Readable) | undefined;
  route: Route;
  /** Returns the `Authorization` header for a URL, so that credentials go to only one host. */
  authorization?(url: URL): string | undefined;
  /** The timeouts for the response headers and for each chunk of the body. */
  headersTimeoutMs: number;
  bodyTimeoutMs: number;
  signal?: AbortSignal | undefined;
  /** Formats a URL for error messages. The default omits the query, which may contain a signature. */
  shownAs?(url: URL): string;
}

export interface Exchanged {
  answer: Answer;
  /** The final URL, after redirects. */
  url: URL;
}

export function headerOf(answer: Answer, name: string): string | undefined {
  return [answer.headers[name] ?? []].flat()[0];
}

/** Rejects with Go's error text if there is no response. */
export async function exchange(asked: Exchange): Promise<Exchanged> {
  let url = new URL(asked.url);
  let { method, body } = asked;
  for (let redirects = 0; ; redirects++) {
    const answer = await once(asked, { url, method, body });
    const location = headerOf(answer, 'location');
    const next = isRedirect(answer.statusCode) && location ? parse(location, url) : undefined;
    if (next === undefined) return { answer, url };
    await answer.body.dump();
    if (redirects >= redirectsMax) {
      throw new EnxameError('unavailable', `Get "${shown(url)}": stopped after ${redirectsMax} redirects`);
    }
    // 307 and 308 repeat the same request, and the other redirects become a GET (RFC 9110, 15.4).
    if (answer.statusCode < 304 && method !== 'HEAD') {
      method = 'GET';
      body = undefined;
    }
    url = next;
  }
}

async function once(
  { headers, route, authorization, headersTimeoutMs, bodyTimeoutMs, signal, shownAs = shown }: Exchange,
  { url, method, body }: Pick<Exchange, 'method' | 'body'> & { url: URL },
): Promise<Answer> {
  const credentials = authorization?.(url);
  const { dispatcher, proxy } = await route.to(url);
  try {
    return await request(url, {
      method,
      dispatcher,
      headers: {
        'user-agent': route.userAgent,
        ...headers,
        ...(credentials === undefined ? {} : { authorization: credentials }),
      },
      ...(body === undefined ? {} : { body: body() }),
      headersTimeout: headersTimeoutMs,
      bodyTimeout: bodyTimeoutMs,
      signal,
    });
  } catch (error) {
    if (signal?.aborted === true) throw error;
    throw transportError(method, shownAs(url), error, proxy);
  }
}

function isRedirect(status: number): boolean {
  return [301, 302, 303, 307, 308].includes(status);
}

export function shown(url: URL): string {
  return `${url.origin}${url.pathname}`;
}

function parse(location: string, base: URL): URL | undefined {
  const url = URL.canParse(location, base.href) ? new URL(location, base) : undefined;
  // A redirect that cannot be followed is returned as the answer.
  return url !== undefined && ['http:', 'https:'].includes(url.protocol) ? url : undefined;
}

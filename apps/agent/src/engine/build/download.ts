/** Downloads for builds: `ADD http://...` and contexts that are given as a URL. */
import { exchange, type Outbound } from '#libs/images';
import { EnxameError, describeError, type ErrorCode } from '#libs/model';
import { STATUS_CODES } from 'node:http';
import { readWhole } from './read-whole.js';

export interface Download {
  /** Last part of the URL's path; empty when there is none. */
  name: string;
  contentType: string;
  mtimeSeconds: number;
  bytes: Buffer;
}

const bytesMax = 2 * 1024 ** 3;
/** Generous, because some servers generate files on request. */
const headersTimeoutMs = 10 * 60_000;
const bodyTimeoutMs = 5 * 60_000;

export function isUrl(text: string): boolean {
  return /^https?:\/\//i.test(text);
}

/** Returns the URL for messages: without its credentials and query, which may be secret. */
export function shownUrl(text: string): string {
  if (isUrl(text) && URL.canParse(text)) {
    const { origin, pathname } = new URL(text);
    return `${origin}${pathname}`;
  }
  // A URL is often invalid because its password contains a slash, so remove everything up to the last @.
  return text.replace(/\/\/.*@/s, '//').replace(/\?.*/s, '');
}

/** Errors include the server's response, and the URL as `shownUrl` returns it. */
export async function download(outbound: Outbound, text: string, signal: AbortSignal): Promise<Download> {
  let url: URL;
  try {
    url = new URL(text);
  } catch (error) {
    throw new EnxameError('invalid-argument', `invalid URL: ${JSON.stringify(shownUrl(text))}`, {
      cause: error,
    });
  }
  const shown = `${url.origin}${url.pathname}`;
  try {
    const route = outbound.route();
    const asked = { method: 'GET' as const, route, headersTimeoutMs, bodyTimeoutMs, signal };
    const { answer } = await exchange({ ...asked, ...credentialsIn(url), url: shown + url.search });
    const { statusCode, headers, body } = answer;
    if (statusCode < 200 || statusCode > 299) throw await refusalOf(statusCode, body, shown);
    const modified = Date.parse([headers['last-modified'] ?? []].flat()[0] ?? '');
    return {
      name: decodeURIComponent(url.pathname.slice(url.pathname.lastIndexOf('/') + 1)),
      contentType: [headers['content-type'] ?? []].flat()[0] ?? '',
      mtimeSeconds: Number.isNaN(modified) ? 0 : Math.floor(modified / 1000),
      bytes: await readWhole({ name: shown, bytesMax }, () => body),
    };
  } catch (error) {
    if (signal.aborted || error instanceof EnxameError) throw error;
    throw new EnxameError('unavailable', `Get "${shown}": ${describeError(error)}`, { cause: error });
  }
}

/** The credentials in `https://user:password@host/` are sent only to that origin, even after a redirect. */
function credentialsIn({
  username,
  password,
  origin,
}: URL): Pick<Parameters<typeof exchange>[0], 'authorization'> {
  if (username === '' && password === '') return {};
  const words = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
  const header = `Basic ${Buffer.from(words).toString('base64')}`;
  return { authorization: (to) => (to.origin === origin ? header : undefined) };
}

const refusalCodes: Readonly<Record<number, ErrorCode>> = {
  400: 'invalid-argument',
  401: 'unauthorized',
  403: 'forbidden',
  404: 'not-found',
};
const refusalBytesMax = 500;

/** Returns an error in Docker's format, with the status and the start of the response body. */
async function refusalOf(
  status: number,
  body: AsyncIterable<Uint8Array>,
  shown: string,
): Promise<EnxameError> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of body) {
    chunks.push(chunk);
    length += chunk.length;
    if (length > refusalBytesMax) break;
  }
  const said = Buffer.concat(chunks).toString('utf8', 0, refusalBytesMax).trim();
  return new EnxameError(
    refusalCodes[status] ?? 'internal',
    `failed to GET ${shown} with status ${status} ${STATUS_CODES[status] ?? ''}: ${said}`,
  );
}

/** Calls `download`, and prefixes its error messages with `what`. */
export async function downloadFor(
  what: string,
  outbound: Outbound,
  text: string,
  signal: AbortSignal,
): Promise<Download> {
  try {
    return await download(outbound, text, signal);
  } catch (error) {
    if (signal.aborted || !(error instanceof EnxameError)) throw error;
    throw new EnxameError(error.code, `${what}: ${error.message}`, { cause: error.cause });
  }
}

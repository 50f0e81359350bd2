/** One HTTPS request to a CA, limited in time and size. */
import { once } from 'node:events';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { request } from 'node:https';

export interface Answer {
  status: number;
  headers: IncomingHttpHeaders;
  text: string;
}

export interface Exchange {
  method: 'GET' | 'HEAD' | 'POST';
  body?: string;
  /** Trusted instead of Node's roots. */
  caPem: string | undefined;
  signal: AbortSignal;
}

const timeoutMs = 30_000;
const answerBytesMax = 1024 * 1024;

export async function exchange(url: string, { method, body, caPem, signal }: Exchange): Promise<Answer> {
  const headers = { 'User-Agent': 'enxame', ...(body && { 'Content-Type': 'application/jose+json' }) };
  const call = request(url, { method, headers, signal, ...(caPem && { ca: caPem }) });
  const timer = setTimeout(
    () => call.destroy(new Error(`no answer within ${timeoutMs / 1000} s`)),
    timeoutMs,
  );
  // After the head of the response, its body reports the same errors.
  call.on('error', () => undefined);
  try {
    const [response] = (await once(call.end(body), 'response')) as [IncomingMessage];
    let text = '';
    for await (const chunk of response.setEncoding('utf8')) {
      text += chunk;
      if (text.length > answerBytesMax)
        throw new Error(`the response is larger than ${answerBytesMax} bytes`);
    }
    return { status: response.statusCode ?? 0, headers: response.headers, text };
  } catch (cause) {
    const isUntrusted = /UNABLE_TO_(VERIFY|GET_ISSUER)|SELF_SIGNED/.test(
      (cause as { code?: string }).code ?? '',
    );
    const hint = isUntrusted ? " (pass the CA's root certificate with --ca)" : '';
    throw new Error(`cannot reach the CA at ${new URL(url).host}${hint}`, { cause });
  } finally {
    clearTimeout(timer);
  }
}

/** `Retry-After` is seconds or a date. The date counts from the CA's own clock. */
export function retryAfterMsOf({
  'retry-after': value = '',
  date = '',
}: IncomingHttpHeaders): number | undefined {
  const ms = /^\d+$/.test(value) ? Number(value) * 1000 : Date.parse(value) - Date.parse(date);
  return ms >= 0 ? ms : undefined;
}

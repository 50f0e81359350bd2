/** One HTTPS request to a CA, limited in time and size. */
import { readText, sendOutside } from '#libs/http';
import type { IncomingHttpHeaders } from 'node:http';

export interface Answer {
  status: number;
  headers: IncomingHttpHeaders;
  text: string;
}

export interface Exchange {
  method: 'GET' | 'HEAD' | 'POST';
  body?: string;
  /** Trusted instead of the machine's CAs. */
  caPem: string | undefined;
  signal: AbortSignal;
}

const timeoutMs = 30_000;
const answerBytesMax = 1024 * 1024;

export async function exchange(url: string, { method, body, caPem, signal }: Exchange): Promise<Answer> {
  const headers = { 'User-Agent': 'enxame', ...(body && { 'Content-Type': 'application/jose+json' }) };
  try {
    const response = await sendOutside(new URL(url), { method, headers, body, signal, timeoutMs, ca: caPem });
    const text = await readText(response, answerBytesMax);
    return { status: response.statusCode ?? 0, headers: response.headers, text };
  } catch (cause) {
    const isUntrusted = /UNABLE_TO_(VERIFY|GET_ISSUER)|SELF_SIGNED/.test(
      (cause as { code?: string }).code ?? '',
    );
    const hint = isUntrusted ? " (pass the CA's root certificate with --ca)" : '';
    throw new Error(`cannot reach the CA at ${new URL(url).host}${hint}`, { cause });
  }
}

/**
 * `Retry-After` is a number of seconds or a date. A date is compared with the CA's `Date` header, not with this
 * machine's clock.
 */
export function retryAfterMsOf({
  'retry-after': value = '',
  date = '',
}: IncomingHttpHeaders): number | undefined {
  const ms = /^\d+$/.test(value) ? Number(value) * 1000 : Date.parse(value) - Date.parse(date);
  return ms >= 0 ? ms : undefined;
}

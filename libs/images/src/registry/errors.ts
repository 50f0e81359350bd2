/** Registry and network errors, worded as Docker words them. */
import { EnxameError } from '#libs/model';
import { isLasting, verbOf } from '../outbound/transport-error.js';
import { fieldsIn } from '../content/json.js';

const wordsLengthMax = 500;

/** Code and message of a registry's error body: `{"errors":[{"code","message","detail"}]}`. */
export function registryErrorOf(body: string): { code: string; words: string } | undefined {
  let document: unknown;
  try {
    document = JSON.parse(body);
  } catch {
    // Not every proxy in front of a registry speaks JSON; the status is then all there is.
    return undefined;
  }
  const fields = fieldsIn(document);
  const first: unknown = Array.isArray(fields['errors']) ? fields['errors'][0] : undefined;
  if (typeof first !== 'object' || first === null) {
    const details = fields['details'];
    if (typeof details !== 'string') return undefined;
    return { code: 'UNAUTHORIZED', words: `unauthorized: ${details.slice(0, wordsLengthMax)}` };
  }
  const { code, message } = first as Record<string, unknown>;
  const codeText = typeof code === 'string' ? code : 'UNKNOWN';
  const messageText = typeof message === 'string' ? message.slice(0, wordsLengthMax) : '';
  return { code: codeText, words: `${codeText.toLowerCase().replaceAll('_', ' ')}: ${messageText}` };
}

/** The registry has specified when to retry. */
export class RetryLater extends Error {
  constructor(readonly afterMs: number) {
    super(`retry after ${Math.ceil(afterMs / 1000)} s`);
  }
}

/** The longest delay that is worth waiting for during a `docker pull`. */
const retryAfterMsMax = 60_000;

/**
 * Parses `Retry-After`, which is in seconds or a date (RFC 9110, 10.2.3). Returns undefined if it is missing or
 * invalid.
 */
export function retryAfterMsOf(header: string | undefined, nowMs: number): number | undefined {
  const text = header?.trim() ?? '';
  const isDate = /^[A-Z][a-z]+, /.test(text);
  const ms = /^\d+$/.test(text) ? Number(text) * 1000 : isDate ? Date.parse(text) - nowMs : Number.NaN;
  return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}

export interface FailedAnswer {
  status: number;
  /** From the `Retry-After` header. */
  retryAfterMs?: number | undefined;
  body: string;
  /** Familiar name without tag. */
  repository: string;
  /** `demo:1`, when a manifest was asked for. */
  image?: string;
  /** Report the registry's message verbatim. Otherwise, as for a pull, the error says that the image may not exist. */
  ownWords?: boolean;
}

export function answerError(answer: FailedAnswer): EnxameError {
  const { status, body, repository, image, ownWords } = answer;
  const said = registryErrorOf(body);
  const words = said?.words ?? '';
  if (ownWords === true && status === 401) {
    return new EnxameError('unauthorized', words || 'unauthorized: authentication required');
  }
  if (ownWords === true && status === 403) {
    return new EnxameError('forbidden', words || 'denied: requested access to the resource is denied');
  }
  if (ownWords === true && status === 404) {
    return new EnxameError('not-found', words || `name unknown: ${repository} is not known to registry`);
  }
  if (status === 401 || status === 403) {
    return new EnxameError(
      'not-found',
      `pull access denied for ${repository}, repository does not exist or may require 'docker login'${words && `: ${words}`}`,
    );
  }
  if (status === 404 && said?.code === 'NAME_UNKNOWN') {
    return new EnxameError('not-found', `repository ${repository} not found: ${words}`);
  }
  if (status === 404) {
    const what = image === undefined ? repository : `manifest for ${image}`;
    return new EnxameError(
      'not-found',
      `${what} not found: ${words || 'manifest unknown: manifest unknown'}`,
    );
  }
  const cause = answer.retryAfterMs === undefined ? undefined : new RetryLater(answer.retryAfterMs);
  if (status === 429) {
    return new EnxameError('unavailable', words || 'toomanyrequests: too many requests', { cause });
  }
  const text = `received unexpected HTTP status: ${status}${words && `: ${words}`}`;
  return new EnxameError(status >= 500 ? 'unavailable' : 'internal', text, { cause });
}

/** Adds the request's method and URL to an `unauthorized` error. Returns other errors unchanged. */
export function refusedAt(method: string, url: string, error: unknown): unknown {
  if (!(error instanceof EnxameError) || error.code !== 'unauthorized') return error;
  return new EnxameError(error.code, `${verbOf(method)} "${url}": ${error.message}`, { cause: error });
}

/** Pause before the next attempt: the registry's `Retry-After`, but at least the usual one. */
export function pauseMsAfter(error: unknown, usualMs: number): number {
  const cause = error instanceof EnxameError ? error.cause : undefined;
  return cause instanceof RetryLater ? Math.max(cause.afterMs, usualMs) : usualMs;
}

/** Whether the same request may well succeed a moment later. */
export function isWorthRetrying(error: unknown): boolean {
  if (!(error instanceof EnxameError) || error.code !== 'unavailable') return false;
  if (error.cause instanceof RetryLater && error.cause.afterMs > retryAfterMsMax) return false;
  return !isLasting(error);
}

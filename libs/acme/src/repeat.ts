/**
 * Retries a request while the CA is busy. Longer waits are left to the caller, which stores the order and resumes it
 * later.
 */
import { TimeoutError } from '#libs/http';
import { setTimeout as delay } from 'node:timers/promises';
import { AcmeError } from './acme-error.js';

const attemptsMax = 5;
/** Let's Encrypt asks for 60 s after an internal error. */
const pauseMs = { first: 500, max: 60_000 };
const lostAnswerCodes = new Set<unknown>(['ECONNRESET', 'EPIPE', 'ETIMEDOUT']);

export async function repeatWhileBusy<T>(signal: AbortSignal, request: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request();
    } catch (error) {
      const waitMs = Math.max(leastPauseMs(error), pauseMs.first * 2 ** (attempt - 1));
      if (attempt === attemptsMax || waitMs > pauseMs.max) throw error;
      await delay(waitMs, undefined, { signal }).catch(() => Promise.reject(error));
    }
  }
}

/** Returns the minimum wait before a retry, or Infinity if a quick retry would not help. */
function leastPauseMs(error: unknown): number {
  if (error instanceof AcmeError)
    return error.isTemporary
      ? (error.retryAfterMs ?? (error.type === 'rateLimited' ? Infinity : 0))
      : Infinity;
  const { cause } = error as { cause?: { code?: string } };
  return cause instanceof TimeoutError || lostAnswerCodes.has(cause?.code) ? 0 : Infinity;
}

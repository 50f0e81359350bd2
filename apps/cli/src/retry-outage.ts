import { ApiError } from '#libs/api-client';
import { describeError } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { UserError } from './user-error.js';

/** Longer than an election. */
const outageMsMax = 60_000;

/** Retries a read while the manager restarts or the leader changes. */
export function retryDuringOutage<T>(read: () => Promise<T>, advice?: string): Promise<T> {
  return retry(read, (error) => !(error instanceof ApiError && error.status < 500), advice);
}

/**
 * Retries the first request of a watch while the manager restarts, so that a restart does not look like a failed
 * outcome. Does not retry the errors of a wrong context or login, because no request has worked yet.
 */
export function retryDuringRestart<T>(read: () => Promise<T>): Promise<T> {
  return retry(read, isRestart);
}

function isRestart(error: unknown): boolean {
  if (error instanceof ApiError) return error.status >= 500;
  if (!(error instanceof Error)) return false;
  const { code = '', cause } = error as NodeJS.ErrnoException;
  return ['ECONNRESET', 'ECONNREFUSED', 'EPIPE', 'ENOENT'].includes(code) || isRestart(cause);
}

async function retry<T>(
  read: () => Promise<T>,
  isOutage: (error: unknown) => boolean,
  advice = 'Run the same command again to continue',
): Promise<T> {
  const untilMs = performance.now() + outageMsMax;
  for (;;) {
    try {
      return await read();
    } catch (cause) {
      if (!isOutage(cause)) throw cause;
      if (performance.now() > untilMs)
        throw new UserError(`${describeError(cause).replace(/\.$/, '')}. ${advice}`, { cause });
      await sleep(1_000);
    }
  }
}

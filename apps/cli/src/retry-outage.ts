import { ApiError } from '#libs/api-client';
import { describeError } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { UserError } from './user-error.js';

/** Longer than an election. */
const outageMsMax = 60_000;

/** Retries a read while the manager restarts or the leader changes. */
export async function retryDuringOutage<T>(read: () => Promise<T>): Promise<T> {
  const untilMs = performance.now() + outageMsMax;
  for (;;) {
    try {
      return await read();
    } catch (cause) {
      if (cause instanceof ApiError && cause.status < 500) throw cause;
      if (performance.now() > untilMs)
        throw new UserError(`${describeError(cause)}. Run the same command again to continue`, { cause });
      await sleep(1_000);
    }
  }
}

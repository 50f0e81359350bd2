/** Waiting between attempts. */
import { backoffMs, withJitter } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';

const delayFactorMax = 16;

/**
 * The delay doubles with each attempt, up to a limit. Half of it is random, so that a cluster's nodes do not all hit a
 * recovering registry at once.
 */
export function retryPauseMs(attempt: number, firstMs: number, fraction: number = Math.random()): number {
  return withJitter(backoffMs({ first: firstMs, max: firstMs * delayFactorMax }, attempt), fraction);
}

/** Waits; rejects at once with the signal's reason when it aborts. */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => signal?.throwIfAborted());
}

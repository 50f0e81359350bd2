/** The one way to wait for a condition in a test. */
import { setTimeout as delay } from 'node:timers/promises';

const pauseMsMax = 20;

/**
 * Calls the probe until it returns something other than undefined or false. A probe that throws is called again, except after
 * a failed assertion: a later try must not hide it. The error for a timeout says what the last try saw.
 */
export async function eventually<T>(
  what: string,
  timeoutMs: number,
  probe: () => T | undefined | false | Promise<T | undefined | false>,
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (let pauseMs = 1; ; pauseMs = Math.min(pauseMs * 2, pauseMsMax)) {
    let last: unknown;
    try {
      const value = await probe();
      if (value !== undefined && value !== false) return value;
      last = value;
    } catch (error) {
      if (error instanceof Error && error.name === 'AssertionError') throw error;
      last = error instanceof Error ? error.message : error;
    }
    if (performance.now() > deadline)
      throw new Error(`${what}: not within ${timeoutMs} ms (last: ${String(last)})`);
    await delay(pauseMs);
  }
}

/** The one way to wait for a condition in a test. */
import { setTimeout as delay } from 'node:timers/promises';

const shortPauseMs = 20;
const pauseMsMax = 2_000;
const defaultTimeoutMs = 30_000;

type Probe<T> = () => T | undefined | false | Promise<T | undefined | false>;
/**
 * Describes the awaited condition. If it is a function, it is called after the timeout, so it can describe the last
 * state.
 */
type Subject = string | (() => string);

/**
 * Calls the probe until it returns something other than undefined or false. A probe that throws is retried, unless an
 * assertion failed: a later attempt must not hide that. The timeout error includes the result of the last attempt.
 */
export function eventually<T>(probe: Probe<T>): Promise<T>;
export function eventually<T>(what: Subject, probe: Probe<T>): Promise<T>;
export function eventually<T>(what: Subject, timeoutMs: number, probe: Probe<T>): Promise<T>;
export async function eventually<T>(...args: (Subject | number | Probe<T>)[]): Promise<T> {
  const probe = args.pop() as Probe<T>;
  const [what = String(probe), timeoutMs = defaultTimeoutMs] = args as [Subject?, number?];
  const startedAt = performance.now();
  for (let pauseMs = 1; ; pauseMs = Math.min(pauseMs * 2, shortPauseMs)) {
    const probedAt = performance.now();
    let last: unknown;
    try {
      const value = await probe();
      if (value !== undefined && value !== false) return value;
      last = value;
    } catch (error) {
      if (error instanceof Error && error.name === 'AssertionError') throw error;
      last = error instanceof Error ? error.message : error;
    }
    const now = performance.now();
    if (now - startedAt > timeoutMs) {
      const subject = typeof what === 'string' ? what : what();
      throw new Error(`${subject}: not within ${timeoutMs} ms (last: ${String(last)})`);
    }
    // A probe that starts a program could take a whole CPU away from the work it is waiting for, so slow probes run
    // less often during a long wait.
    await delay(Math.max(pauseMs, Math.min(5 * (now - probedAt), (now - startedAt) / 4, pauseMsMax)));
  }
}

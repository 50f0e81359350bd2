/** Helpers that call a node's Docker API on its local socket. */
import type { TextResponse } from '#libs/api-client';
import { socketClient } from '../api.js';
import { UserError } from '../user-error.js';

export function callEngine(options: {
  socketPath: string;
  method: string;
  path: string;
  body?: unknown;
  timeoutMs: number;
}): Promise<TextResponse> {
  const { socketPath, method, path, body, timeoutMs } = options;
  return socketClient(socketPath, timeoutMs).text(method, path, { body });
}

export function readEngine<T>(socketPath: string, path: string): Promise<T> {
  return socketClient(socketPath).json<T>('GET', path);
}

/**
 * Calls `probe` until it returns a value. On timeout, throws an error that includes the probe's last error. A
 * `UserError` from the probe is rethrown immediately.
 */
export async function waitFor<T>(
  what: string,
  timeoutMs: number,
  probe: () => Promise<T | undefined>,
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  let last = 'no answer yet';
  while (performance.now() < deadline) {
    try {
      const value = await probe();
      if (value !== undefined) return value;
    } catch (error) {
      if (error instanceof UserError) throw error;
      last = error instanceof Error ? error.message : String(error);
    }
    // Back off, because on a slow machine frequent probes would take CPU time from the work that we are waiting for.
    const waitedMs = performance.now() - (deadline - timeoutMs);
    await new Promise((resolve) => setTimeout(resolve, Math.min(Math.max(50, waitedMs / 20), 1000)));
  }
  throw new Error(`timed out after ${timeoutMs / 1000} s waiting for ${what} (${last})`);
}

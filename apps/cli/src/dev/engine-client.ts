/** Helpers that call a node's Docker API on its local socket. */
import { socketClient } from '../api.js';
import { UserError } from '../user-error.js';

/** Asks a node's daemon to stop its containers and exit. */
export async function shutDownNode(socketPath: string, timeoutMs = 40_000): Promise<void> {
  // Ignore a failure: the daemon may have exited already, and the caller then removes what it has left behind.
  await socketClient(socketPath, timeoutMs)
    .text('POST', '/_enxame/shutdown?containers=stop')
    .catch(() => undefined);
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

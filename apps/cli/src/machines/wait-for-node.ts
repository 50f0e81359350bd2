import { waitFor } from '../dev/engine-client.js';
import { LoginError } from '../ssh.js';
import { UserError } from '../user-error.js';

/**
 * Like `waitFor`, but also tries again if a node's API fails, as it does while a manager starts or a leader is elected.
 * A failed login ends the wait, because each attempt may ask for a password.
 */
export function waitForNode<T>(
  what: string,
  timeoutMs: number,
  probe: () => Promise<T | undefined>,
): Promise<T> {
  return waitFor(what, timeoutMs, () =>
    probe().catch((error: unknown) => {
      const mayPass = error instanceof UserError && !(error instanceof LoginError);
      throw mayPass ? new Error(error.message, { cause: error }) : error;
    }),
  );
}

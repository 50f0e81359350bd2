/**
 * Verifies HTTP Basic credentials on a separate thread. HAProxy caches accepted logins, so this mostly sees first
 * logins and wrong passwords.
 */
import { Turns } from '#libs/concurrency';
import type { BasicAuth, Verdict } from '#libs/gateway';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';

/**
 * The limit of pending checks applies to each set of users, so that password guessing at one site does not lock out the
 * others.
 */
const waitingMax = 16;
const passwordBytesMax = 1_024;
/** Enough for bcrypt at cost 17, the highest that `htpasswd` writes. */
const compareMsMax = 30_000;
const workerIdleMs = 60_000;
const refused: Verdict = { isAllowed: false, status: 401 };

export class PasswordChecker {
  readonly #turns = new Turns();
  /** Pending comparisons by credentials, because a browser sends the same ones in several requests at once. */
  readonly #waiting = new WeakMap<BasicAuth, Map<string, Promise<boolean>>>();
  #worker: Worker | undefined;
  #idleTimer: NodeJS.Timeout | undefined;

  async verify(auth: BasicAuth, authorization = ''): Promise<Verdict> {
    const credentials = Buffer.from(/^basic +(\S+)$/i.exec(authorization)?.[1] ?? '', 'base64');
    const colon = credentials.indexOf(':');
    const password = credentials.subarray(colon + 1);
    const user = auth.users.find(({ name }) => name === credentials.toString('utf8', 0, colon));
    // Compare even for an unknown name, so that it takes as long as a wrong password.
    const { hash } = user ?? auth.users[0] ?? {};
    if (colon < 0 || hash === undefined || password.length > passwordBytesMax) return refused;
    const waiting = this.#waiting.get(auth) ?? new Map<string, Promise<boolean>>();
    this.#waiting.set(auth, waiting);
    if (!waiting.has(authorization)) {
      if (waiting.size >= waitingMax)
        return { isAllowed: false, status: 429, headers: [['retry-after', '1']] };
      const comparison = this.#turns.take(() => this.#compare(password, hash));
      waiting.set(
        authorization,
        comparison.finally(() => waiting.delete(authorization)),
      );
    }
    return (await waiting.get(authorization)) && user !== undefined ? { isAllowed: true } : refused;
  }

  stop(): void {
    clearTimeout(this.#idleTimer);
    void this.#worker?.terminate();
    this.#worker = undefined;
  }

  async #compare(password: Buffer, hash: string): Promise<boolean> {
    clearTimeout(this.#idleTimer);
    const worker = (this.#worker ??= new Worker(new URL('./password-worker.js', import.meta.url)));
    try {
      // Send a copy, because the buffer is a view of Node's shared pool.
      worker.postMessage({ password: Uint8Array.from(password), hash });
      const [isMatch] = (await once(worker, 'message', { signal: AbortSignal.timeout(compareMsMax) })) as [
        boolean,
      ];
      this.#idleTimer = setTimeout(() => this.stop(), workerIdleMs).unref();
      return isMatch;
    } catch (error) {
      this.stop();
      throw error;
    }
  }
}

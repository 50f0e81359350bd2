/**
 * Closes the streams that keep a service's only task from being replaced. A stream never ends by itself, and most
 * servers do not exit while one is open, so the held requests would wait for the whole grace period.
 */
import { eventStreamNice, taskOfServer } from '#libs/gateway';
import type { ServiceId } from '#libs/model';
import type { Haproxy } from './haproxy.js';
import type { RequestInFlight } from './requests-in-flight.js';

/** Counted from the start of the hold. */
const waitMs = {
  /** WebSockets and event streams, whose clients reconnect. */
  stream: 2_000,
  /** Any other response may be a download, so it gets as much of the hold's minute as the next task can spare. */
  response: 45_000,
};
/** HAProxy's `HTTP_METH_GET`. An event stream that answers a POST ends by itself, and its client cannot resume it. */
const methodGet = 1;

export interface StreamCloserOptions {
  haproxy: Pick<Haproxy, 'askWorker'>;
  /** How long the service's requests have been held. Zero if they are not held. */
  heldMs(serviceId: ServiceId): number;
}

export class StreamCloser {
  readonly #options: StreamCloserOptions;
  #isClosing = false;

  constructor(options: StreamCloserOptions) {
    this.#options = options;
  }

  /** Call it repeatedly with the requests to removed tasks. Never rejects, because the next call tries again. */
  async close(requests: readonly RequestInFlight[]): Promise<void> {
    if (this.#isClosing) return;
    this.#isClosing = true;
    for (const request of requests) await this.#closeIfDue(request).catch(() => undefined);
    this.#isClosing = false;
  }

  async #closeIfDue({ id, worker, serviceId, taskId, isWaiting }: RequestInFlight): Promise<void> {
    const { haproxy } = this.#options;
    const heldMs = serviceId === undefined ? 0 : this.#options.heldMs(serviceId);
    if (isWaiting || heldMs < waitMs.stream) return;
    const details = (await haproxy.askWorker(worker, `show sess ${id}`)) ?? '';
    // HAProxy reuses the ID of a request that has ended.
    if (taskOfServer(/^ +server=(\S+)/m.exec(details)?.[1] ?? '')?.taskId !== taskId) return;
    if (heldMs >= waitMs.response || isStream(details))
      await haproxy.askWorker(worker, `shutdown session ${id}`);
  }
}

/** `details` is the output of `show sess ID`. */
function isStream(details: string): boolean {
  const [, method, status] = /^ +txn=.* meth=(\d+) status=(\d+)/m.exec(details) ?? [];
  const [, nice] = /^ +task=.* nice=(\d+)/m.exec(details) ?? [];
  return status === '101' || (Number(method) === methodGet && Number(nice) === eventStreamNice);
}

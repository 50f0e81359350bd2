/**
 * Closes the streams that keep a service's only task from being replaced. A stream rarely ends by itself, and most
 * servers do not exit while one is open, so the held requests would wait for the whole grace period. Any other response
 * may be a download, and is never closed.
 */
import { eventStreamNice, taskOfServer } from '#libs/gateway';
import type { ServiceId } from '#libs/model';
import type { Haproxy } from './haproxy.js';
import type { OldTaskDrain } from './replacements.js';
import type { RequestInFlight } from './requests-in-flight.js';

/** Counted from the task's removal. */
const waitMs = {
  /** WebSockets and event streams, whose clients reconnect. */
  stream: 2_000,
  /**
   * Event streams younger than the grace period get longer, because they may end by themselves, like a progress report.
   */
  youngEventStream: 25_000,
};
const unitsMs: Record<string, number> = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 };
/** HAProxy's `HTTP_METH_GET`. An event stream that answers a POST ends by itself, and its client cannot resume it. */
const methodGet = 1;

export interface StreamCloserOptions {
  haproxy: Pick<Haproxy, 'askWorker'>;
  drainOf(serviceId: ServiceId): OldTaskDrain | undefined;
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
    const drain = serviceId === undefined ? undefined : this.#options.drainOf(serviceId);
    if (isWaiting || drain === undefined || drain.elapsedMs < waitMs.stream) return;
    const details = (await haproxy.askWorker(worker, `show sess ${id}`)) ?? '';
    // Check that the request still goes to the same task, because HAProxy reuses the ID of a request that has ended.
    if (taskOfServer(/^ +server=(\S+)/m.exec(details)?.[1] ?? '')?.taskId !== taskId) return;
    if (isDue(details, drain)) await haproxy.askWorker(worker, `shutdown session ${id}`);
  }
}

/** `details` is the output of `show sess ID`. */
function isDue(details: string, { elapsedMs, graceMs }: OldTaskDrain): boolean {
  const [, method, status] = /^ +txn=.* meth=(\d+) status=(\d+)/m.exec(details) ?? [];
  const [, nice] = /^ +task=.* nice=(\d+)/m.exec(details) ?? [];
  if (status === '101') return true;
  if (Number(method) !== methodGet || Number(nice) !== eventStreamNice) return false;
  return elapsedMs >= waitMs.youngEventStream || ageMsOf(details) >= graceMs;
}

/** HAProxy prints an age such as `3m12s`. */
function ageMsOf(details: string): number {
  const [, age = ''] = /^ +task=.* age=(\w+)/m.exec(details) ?? [];
  return Array.from(age.matchAll(/(\d+)([dhms])/g)).reduce(
    (sum, [, count, unit = '']) => sum + Number(count) * (unitsMs[unit] ?? 0),
    0,
  );
}

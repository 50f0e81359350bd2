/** Counts the requests of this node's gateway, and reports them to the leader. */
import type { Log } from '#libs/log';
import {
  emptyTraffic,
  observe,
  trafficPeriodsMs,
  type RevisionId,
  type RevisionTraffic,
  type ServiceId,
  type ServiceTraffic,
  type TrafficReport,
} from '#libs/model';

export interface FinishedRequest {
  /** How many such requests finished. The bytes are their sum. */
  count: number;
  entrypoint: string;
  /** Empty if no route matched. */
  route: string;
  serviceId?: ServiceId | undefined;
  serviceName?: string | undefined;
  /** Absent if no task got the request. */
  revisionId?: RevisionId | undefined;
  method: string;
  protocol: 'http' | 'websocket' | 'sse';
  /** 0 if there was no response, and 499 if the client disconnected first. */
  status: number;
  /** The status came from a task, not from the gateway. */
  isFromTask?: boolean;
  /** The time until the response headers. */
  latencyMs: number;
  durationMs: number;
  requestBytes: number;
  responseBytes: number;
}

/** An attempt that failed and was retried on another task. */
export interface RetriedRequest {
  serviceId: ServiceId;
  serviceName: string;
  revisionId: RevisionId;
  latencyMs: number;
}

/** Requests that tasks are answering now. A service may have several entries. */
export interface OpenRequests {
  serviceId: ServiceId;
  serviceName: string;
  revisionId?: RevisionId | undefined;
  route?: string | undefined;
  open: number;
  /** How many of them have no response headers yet. */
  waiting?: number;
}

/** Gets the counter's finished, retried and open requests, to keep totals for Prometheus. */
export interface TrafficObserver {
  finished(request: FinishedRequest): void;
  retried(request: RetriedRequest): void;
  open(requests: readonly OpenRequests[]): void;
}

export interface TrafficCounterOptions {
  publish(report: TrafficReport): void;
  observer?: TrafficObserver | undefined;
  /** Monotonic. */
  nowMs(): number;
  log: Log;
}

interface Counts {
  open: number;
  busyMs: number;
  routes: Map<string, RevisionTraffic>;
  revisions: Map<string, RevisionTraffic>;
}

export class TrafficCounter {
  readonly #options: TrafficCounterOptions;
  readonly #held = new Map<ServiceId, number>();
  /** The counts since the last report. */
  #counts = new Map<ServiceId, Counts>();
  #open: readonly OpenRequests[] = [];
  #readOpen: (() => Promise<readonly OpenRequests[]>) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isReading = false;
  #reportedAtMs = 0;
  #hadTraffic = false;

  constructor(options: TrafficCounterOptions) {
    this.#options = options;
  }

  /** Call when the gateway runs. While `readOpen` rejects or hangs nothing is reported, so the leader knows that it lacks data. */
  start(readOpen: () => Promise<readonly OpenRequests[]>): void {
    this.#readOpen = readOpen;
    if (this.#timer !== undefined) return;
    this.#timer = setInterval(() => void this.tick(), trafficPeriodsMs.busy).unref();
    this.#reportedAtMs = this.#options.nowMs();
    this.report();
  }

  /** Call when the gateway is turned off. */
  stop(): void {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#readOpen = undefined;
    this.#held.clear();
    this.#setOpen([]);
    this.report();
  }

  record(request: FinishedRequest): void {
    this.#options.observer?.finished(request);
    const { serviceId, revisionId, status, latencyMs } = request;
    if (serviceId === undefined) return;
    const counts = this.#countsOf(serviceId);
    const isError = status >= 500 || status <= 0;
    // Count at most one period, because the earlier part of a long request was already reported as an open request.
    counts.busyMs += request.count * Math.min(request.durationMs, trafficPeriodsMs.busy);
    const route = entryOf(counts.routes, request.route);
    count(route, isError, latencyMs, request.count);
    if (isError && !request.isFromTask) add(route, 'unanswered', request.count);
    else if (status >= 400 && !isError) add(route, 'rejected', request.count);
    else if (!isError && revisionId === undefined && !request.isFromTask)
      add(route, 'redirected', request.count);
    if (status >= 500 && status !== 503) add(route, 'faults', request.count);
    if (status === 499) add(route, 'abandoned', request.count);
    if (revisionId === undefined) return;
    const revision = entryOf(counts.revisions, revisionId);
    count(revision, isError, latencyMs, request.count);
    if (status === 499) add(revision, 'abandoned', request.count);
    // Count every 4xx, including 401 and 429, because a wrong key or limit turns all visitors away.
    else if (request.isFromTask && status >= 400 && !isError) add(revision, 'missing', request.count);
  }

  /** Counts against the revision, but not against the route: the client saw no error. */
  recordRetry(request: RetriedRequest, times = 1): void {
    for (let done = 0; done < times; done++) this.#options.observer?.retried(request);
    count(
      entryOf(this.#countsOf(request.serviceId).revisions, request.revisionId),
      true,
      request.latencyMs,
      times,
    );
  }

  /** The first held request is reported at once, because it waits for the leader to start a task. */
  setHeld(serviceId: ServiceId, held: number): void {
    const isFirst = held > 0 && !this.#held.has(serviceId);
    if (held > 0) this.#held.set(serviceId, held);
    else this.#held.delete(serviceId);
    if (isFirst) this.report();
  }

  async tick(): Promise<void> {
    const readOpen = this.#readOpen;
    if (readOpen === undefined || this.#isReading) return;
    this.#isReading = true;
    try {
      const open = await readOpen();
      if (this.#readOpen === undefined) return;
      this.#setOpen(open.filter((entry) => entry.open > 0));
      // One empty report follows the traffic, so that the leader learns that nothing is open any more.
      const hasNews = this.#hadTraffic || this.#counts.size + this.#open.length + this.#held.size > 0;
      if (hasNews || this.#options.nowMs() - this.#reportedAtMs >= trafficPeriodsMs.idle) this.report();
    } catch (error) {
      this.#options.log('debug', "cannot read the gateway's open requests", { error });
    } finally {
      this.#isReading = false;
    }
  }

  /** Reports now. Call it when a session begins: a new leader must learn whether this node has a gateway. */
  report(): void {
    for (const { serviceId, revisionId, route, open, waiting = 0 } of this.#open) {
      const counts = this.#countsOf(serviceId);
      counts.open += open;
      if (route !== undefined) add(entryOf(counts.routes, route), 'open', open);
      if (revisionId === undefined) continue;
      if (route !== undefined) add(entryOf(counts.routes, route), 'waiting', waiting);
      const revision = entryOf(counts.revisions, revisionId);
      add(revision, 'open', open);
      add(revision, 'waiting', waiting);
      add(revision, 'streaming', open - waiting);
    }
    for (const serviceId of this.#held.keys()) this.#countsOf(serviceId);
    const services: Record<ServiceId, ServiceTraffic> = {};
    for (const [serviceId, { open, busyMs, routes, revisions }] of this.#counts) {
      const held = this.#held.get(serviceId) ?? 0;
      services[serviceId] = {
        open: open + held,
        held,
        busyMs,
        routes: Object.fromEntries(routes),
        revisions: Object.fromEntries(revisions),
      };
    }
    const nowMs = this.#options.nowMs();
    const periodMs = Math.round(nowMs - this.#reportedAtMs);
    this.#reportedAtMs = nowMs;
    this.#hadTraffic = this.#counts.size > 0;
    this.#counts = new Map();
    this.#options.publish({ periodMs, services, ...(this.#timer === undefined ? { isOff: true } : {}) });
  }

  #setOpen(open: readonly OpenRequests[]): void {
    this.#open = open;
    this.#options.observer?.open(open);
  }

  #countsOf(serviceId: ServiceId): Counts {
    let counts = this.#counts.get(serviceId);
    if (counts === undefined) {
      counts = { open: 0, busyMs: 0, routes: new Map(), revisions: new Map() };
      this.#counts.set(serviceId, counts);
    }
    return counts;
  }
}

function entryOf(entries: Map<string, RevisionTraffic>, key: string): RevisionTraffic {
  let entry = entries.get(key);
  if (entry === undefined) entries.set(key, (entry = emptyTraffic()));
  return entry;
}

function count(traffic: RevisionTraffic, isError: boolean, latencyMs: number, times = 1): void {
  traffic.requests += times;
  if (isError) traffic.errors += times;
  // HAProxy logs -1 for a time that a request never reached.
  observe(traffic.latency, Math.max(0, latencyMs) / 1000, times);
}

function add(
  traffic: RevisionTraffic,
  field: Exclude<keyof RevisionTraffic, 'requests' | 'errors' | 'latency'>,
  amount: number,
): void {
  if (amount > 0) traffic[field] = (traffic[field] ?? 0) + amount;
}

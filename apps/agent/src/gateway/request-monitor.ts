/** Passes what HAProxy reports about requests on to the traffic counter and the access log, and ejects tasks that keep failing. */
import type { DesiredState, EndpointsItem, RequestRecord } from '#libs/gateway';
import { throttled, type Log } from '#libs/log';
import type { ServiceId, TaskId } from '#libs/model';
import type { OpenRequests, TrafficCounter } from '../traffic/traffic-counter.js';
import { AccessLog, accessLine } from './access-log.js';
import { Ejections } from './ejections.js';
import type { Haproxy } from './haproxy.js';
import { readRequests } from './requests-in-flight.js';
import { RetriedServers } from './retried-servers.js';

/** Listing the open requests is slow if there are very many. It may take at most this share of the time. */
const readingShareMax = 0.05;

export interface RequestMonitorOptions {
  haproxy: Haproxy;
  traffic: Pick<TrafficCounter, 'start' | 'stop' | 'record' | 'recordRetry'>;
  accessLogFile: string;
  endpointsOf(serviceId: ServiceId): EndpointsItem | undefined;
  backends(): DesiredState['backends'] | undefined;
  /** Called when a task is ejected, or readmitted early. */
  changed(): void;
  nowMs(): number;
  log: Log;
}

export class RequestMonitor {
  readonly #options: RequestMonitorOptions;
  readonly #accessLog: AccessLog;
  readonly #ejections = new Ejections();
  readonly #retried = new RetriedServers();
  #open: { requests: OpenRequests[]; freshUntilMs: number } | undefined;

  constructor(options: RequestMonitorOptions) {
    this.#options = options;
    this.#accessLog = new AccessLog(options.accessLogFile, throttled(options.log));
  }

  start(): void {
    this.#options.traffic.start(async () => {
      await this.#countRetries();
      return this.#readOpen();
    });
  }

  stop(): void {
    this.#options.traffic.stop();
    this.#accessLog.stop();
  }

  ejected(services: readonly EndpointsItem[]): Set<TaskId> {
    return this.#ejections.ejected(services, performance.now());
  }

  finished(record: RequestRecord): void {
    const { traffic, endpointsOf, nowMs } = this.#options;
    const { route = '', serviceId, taskId, status, durationMs, failedRevisionId } = record;
    const service = serviceId && endpointsOf(serviceId);
    const latencyMs = record.responseMs ?? durationMs;
    traffic.record({
      count: record.count,
      entrypoint: record.scheme === 'https' ? 'websecure' : 'web',
      route,
      serviceId,
      serviceName: service?.name,
      revisionId: record.revisionId,
      method: record.method,
      protocol: status === 101 ? 'websocket' : 'http',
      status,
      isFromTask: taskId !== undefined && record.responseMs !== undefined && !record.isTaskFailure,
      latencyMs,
      durationMs,
      requestBytes: record.requestBytes,
      responseBytes: record.responseBytes,
    });
    if (record.access !== undefined) this.#accessLog.write(accessLine(record, service?.name, nowMs()));
    if (service === undefined) return;
    if (failedRevisionId !== undefined) {
      const failed = { serviceId: service.id, serviceName: service.name, revisionId: failedRevisionId };
      traffic.recordRetry({ ...failed, latencyMs: Math.max(0, durationMs - latencyMs) });
    }
    if (record.retries > 0) this.#retried.note(route);
    if (taskId === undefined) return;
    if (record.isTaskFailure || status >= 500) this.#failed(service, taskId, 1);
    else if (record.responseMs !== undefined) this.#ejections.succeeded(taskId);
  }

  #failed(service: EndpointsItem, taskId: TaskId, count: number): void {
    const change = this.#ejections.failed(taskId, service, performance.now(), count);
    if (change === 'ejected')
      this.#options.log('warn', 'requests to a task keep failing; the gateway avoids that task for a while', {
        service: service.name,
        task: taskId,
      });
    if (change !== undefined) this.#options.changed();
  }

  async #countRetries(): Promise<void> {
    const { haproxy, backends, endpointsOf, traffic } = this.#options;
    for (const { serviceId, taskId, count } of await this.#retried.read(haproxy, backends() ?? new Map())) {
      const service = endpointsOf(serviceId);
      if (service === undefined) continue;
      this.#failed(service, taskId, count);
      const { endpoints, name: serviceName } = service;
      const revisionId = endpoints.find((each) => each.taskId === taskId)?.revisionId;
      // During an update, count retries against the task's revision, or the old tasks would hide a version that drops
      // every connection. Skip a canary, whose failures are counted from the log.
      if (revisionId && !service.traffic && endpoints.some((each) => each.revisionId !== revisionId))
        traffic.recordRetry({ serviceId, serviceName, revisionId, latencyMs: 0 }, count);
    }
  }

  async #readOpen(): Promise<OpenRequests[]> {
    const { haproxy, endpointsOf } = this.#options;
    const startedAtMs = performance.now();
    if (this.#open !== undefined && startedAtMs < this.#open.freshUntilMs) return this.#open.requests;
    const counts = new Map<string, OpenRequests>();
    for (const { route, serviceId, revisionId, isWaiting } of await readRequests(haproxy)) {
      const service = serviceId && endpointsOf(serviceId);
      if (service === undefined) continue;
      const key = `${route} ${revisionId}`;
      const entry: OpenRequests = counts.get(key) ?? {
        serviceId: service.id,
        serviceName: service.name,
        revisionId,
        route,
        open: 0,
      };
      entry.open++;
      if (isWaiting) entry.waiting = (entry.waiting ?? 0) + 1;
      counts.set(key, entry);
    }
    const requests = [...counts.values()];
    const isMany = requests.reduce((sum, { open }) => sum + open, 0) > 1_000;
    const freshUntilMs = isMany ? startedAtMs + (performance.now() - startedAtMs) / readingShareMax : 0;
    this.#open = { requests, freshUntilMs };
    return requests;
  }
}

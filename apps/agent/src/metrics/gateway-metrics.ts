/** The gateway's requests under Traefik's metric names, so that existing dashboards and alerts work. Pure. */
import { observe, type HistogramState } from '#libs/model';
import type {
  FinishedRequest,
  OpenRequests,
  RetriedRequest,
  TrafficObserver,
} from '../traffic/traffic-counter.js';
import { labelsText, type Exposition, type Labels } from './exposition.js';

/** Traefik's default buckets. Its official dashboard reads 0.3 and 1.2. */
const bounds = [0.1, 0.3, 1.2, 5];
/** Clients choose the method, so only these become label values. */
const methods = new Set(['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'CONNECT', 'OPTIONS', 'TRACE']);
/** Requests that would need more series are not counted. */
export const seriesMax = 50_000;
/** Series expire after this idle time, which removes those of deleted services and old revisions. */
export const seriesIdleMs = 60 * 60_000;

interface Series {
  level: 'entrypoint' | 'router' | 'service';
  labels: Labels;
  requests: number;
  requestBytes: number;
  responseBytes: number;
  duration: HistogramState;
  /** The last scrape that found new requests. */
  changed?: { requests: number; atMs: number };
}

export class GatewayMetrics implements TrafficObserver {
  readonly #series = new Map<string, Series>();
  /** The series that each kind of request counts in, so that a request costs one lookup. */
  readonly #seriesByKind = new Map<string, Series[]>();
  readonly #retries = new Map<string, number>();
  #open: readonly OpenRequests[] = [];

  finished(request: FinishedRequest): void {
    const { entrypoint, route, serviceName, revisionId, status, protocol } = request;
    const method = methods.has(request.method) ? request.method : 'EXTENSION_METHOD';
    const kind = `${entrypoint} ${serviceName} ${revisionId} ${status} ${method} ${protocol} ${route}`;
    for (const series of this.#seriesByKind.get(kind) ?? this.#addKind(kind, { ...request, method })) {
      series.requests += request.count;
      series.requestBytes += request.requestBytes;
      series.responseBytes += request.responseBytes;
      observe(series.duration, request.durationMs / 1000, request.count);
    }
  }

  retried({ serviceName }: RetriedRequest): void {
    this.#retries.set(serviceName, (this.#retries.get(serviceName) ?? 0) + 1);
  }

  open(requests: readonly OpenRequests[]): void {
    this.#open = requests;
  }

  add(out: Exposition, nowMs: number): void {
    this.#expire(nowMs);
    const open = new Map<string, number>();
    for (const { level, labels, requests, requestBytes, responseBytes, duration } of this.#series.values()) {
      const text = labelsText(labels);
      out.add('counter', `traefik_${level}_requests_total`, text, requests);
      out.add('counter', `traefik_${level}_requests_bytes_total`, text, requestBytes);
      out.add('counter', `traefik_${level}_responses_bytes_total`, text, responseBytes);
      out.addHistogram(`traefik_${level}_request_duration_seconds`, labels, duration);
      if (level === 'service') open.set(labels['service']!, 0);
    }
    for (const entry of this.#open) {
      const service = traefikName(entry.serviceName);
      open.set(service, (open.get(service) ?? 0) + entry.open);
    }
    for (const [service, count] of open)
      out.add('gauge', 'traefik_service_open_connections', labelsText({ service }), count);
    for (const [name, count] of this.#retries) {
      const service = traefikName(name);
      if (open.has(service))
        out.add('counter', 'traefik_service_retries_total', labelsText({ service }), count);
      else this.#retries.delete(name);
    }
  }

  #addKind(kind: string, request: FinishedRequest): Series[] {
    if (Math.max(this.#series.size, this.#seriesByKind.size) >= seriesMax) return [];
    const { entrypoint, route, serviceName, revisionId, status, method, protocol } = request;
    const common = { code: String(status), method, protocol };
    const service = serviceName === undefined ? '' : traefikName(serviceName);
    const list = [this.#seriesOf('entrypoint', { ...common, entrypoint })];
    if (route !== '') list.push(this.#seriesOf('router', { ...common, router: traefikName(route), service }));
    if (service !== '')
      list.push(this.#seriesOf('service', { ...common, revision: revisionId ?? '', service }));
    this.#seriesByKind.set(kind, list);
    return list;
  }

  #seriesOf(level: Series['level'], labels: Labels): Series {
    const key = level + labelsText(labels);
    let series = this.#series.get(key);
    if (series === undefined) {
      const duration = { bounds, counts: [...bounds, 0].map(() => 0), sum: 0 };
      series = { level, labels, requests: 0, requestBytes: 0, responseBytes: 0, duration };
      this.#series.set(key, series);
    }
    return series;
  }

  #expire(nowMs: number): void {
    const before = this.#series.size;
    for (const [key, series] of this.#series) {
      const { requests, changed } = series;
      if (changed?.requests !== requests) series.changed = { requests, atMs: nowMs };
      else if (nowMs - changed.atMs > seriesIdleMs) this.#series.delete(key);
    }
    if (this.#series.size < before) this.#seriesByKind.clear();
  }
}

/** Dashboards cut names at the `@` that Traefik puts before the provider. */
function traefikName(name: string): string {
  return name.includes('@') ? name : `${name}@swarm`;
}

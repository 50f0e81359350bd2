/** What gateways report about the requests that they pass to services. Never stored in the Raft log. */
import { emptyHistogram, type HistogramState } from './histogram.js';
import type { RevisionId, ServiceId } from './ids.js';

export const trafficReportKind = 'gateway/traffic';

/** How often a gateway reports. An idle one keeps reporting, so that the leader can tell it from a silent one. */
export const trafficPeriodsMs = { busy: 1_000, idle: 5_000 } as const;

/** Requests to one revision or route of a service that finished since the gateway's previous report. */
export interface RevisionTraffic {
  requests: number;
  /** Those that got a 5xx status or no response. A failed try counts even if a retry on another revision succeeded. */
  errors: number;
  /** Seconds until the response headers, so that streams do not count as slow. */
  latency: HistogramState;
  /** Requests that are open now. Absent: none. */
  open?: number;
  /** Of the open requests: those without response headers yet, and for a revision those with them. */
  waiting?: number;
  streaming?: number;
  /** Of the `requests`: those whose client left before the response headers. */
  abandoned?: number;
  /** Of a revision's `requests`: those for which its program had no page, or denied it. The previous release omits it. */
  missing?: number;
  /** Of a route's `errors`: those that no task's program sent. The previous release omits it. */
  unanswered?: number;
  /** Of a route's `errors`: those with any status but the 503 of a maintenance page. The previous release omits it. */
  faults?: number;
  /** Of a route's `requests`: those that got a 4xx status. The previous release omits it. */
  rejected?: number;
  /**
   * Of a route's `requests`: those that the gateway itself answered below 400, as with a redirect to HTTPS. The
   * previous release omits it.
   */
  redirected?: number;
}

/** The optional counts that the leader copies from a report. The type fails to compile if a new count is missing here. */
const optional: Record<Exclude<keyof RevisionTraffic, 'requests' | 'errors' | 'latency' | 'open'>, true> = {
  waiting: true,
  streaming: true,
  abandoned: true,
  missing: true,
  unanswered: true,
  faults: true,
  rejected: true,
  redirected: true,
};
export const optionalTrafficCounts = Object.keys(optional) as (keyof typeof optional)[];

export interface ServiceTraffic {
  /** Requests and WebSockets that are open now, including the held ones. */
  open: number;
  /** Requests that wait because the service has no task. */
  held: number;
  /** The total duration of the finished requests, each counted for one period at most. */
  busyMs?: number;
  revisions: Record<RevisionId, RevisionTraffic>;
  /**
   * The responses that clients got, by route name. Omits attempts that were retried, and includes requests that reached
   * no task.
   */
  routes?: Record<string, RevisionTraffic>;
}

export interface TrafficReport {
  /** The time that the counts cover. */
  periodMs: number;
  /** Only services with finished or open requests. */
  services: Record<ServiceId, ServiceTraffic>;
  /** The node has no gateway, so no more reports follow. */
  isOff?: true;
}

export function emptyTraffic(): RevisionTraffic {
  return { requests: 0, errors: 0, latency: emptyHistogram() };
}

/** Adds the finished requests of `traffic` to `sum`. */
export function addTraffic(sum: RevisionTraffic, traffic: Readonly<RevisionTraffic>): void {
  sum.requests += traffic.requests;
  sum.errors += traffic.errors;
  sum.latency.sum += traffic.latency.sum;
  for (const [at, count] of traffic.latency.counts.entries()) sum.latency.counts[at]! += count;
}

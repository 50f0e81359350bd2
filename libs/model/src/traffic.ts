/** What gateways report about the requests that they pass to services. Never stored in the Raft log. */
import type { HistogramState } from './histogram.js';
import type { RevisionId, ServiceId } from './ids.js';

/** Requests to one revision of a service that finished since the gateway's previous report. */
export interface RevisionTraffic {
  requests: number;
  /** Those that got a 5xx status or no response. A failed try counts even if a retry on another revision succeeded. */
  errors: number;
  /** Seconds until the response headers, so that streams do not count as slow. */
  latency: HistogramState;
}

export interface ServiceTraffic {
  /** Requests and WebSockets that are open now, including the held ones. */
  open: number;
  /** Requests that wait because the service has no task. */
  held: number;
  revisions: Record<RevisionId, RevisionTraffic>;
}

export interface TrafficReport {
  /** The time that the counts cover. */
  periodMs: number;
  /** Only services with finished or open requests. */
  services: Record<ServiceId, ServiceTraffic>;
}

/** The latest requests to each service at the gateways, and those from before its stack began to change. */
import {
  stackLabel,
  trafficPeriodsMs,
  type ClusterView,
  type RevisionId,
  type RevisionTraffic,
  type Service,
  type ServiceId,
  type TrafficReport,
} from '#libs/model';
import { historyOf } from './deployment-table.js';

/** What one gateway has reported for one period. */
export interface Batch {
  /** By the leader's clock. */
  atMs: number;
  requests: number;
  errors: number;
  /** A 4xx status shows that the program answers, but not that it works. */
  rejected: number;
  /** The errors that no program has sent. */
  unanswered: number;
}

/** Both lists have the newest first. */
export interface ServiceRequests {
  /** To the service's current version. */
  recent: readonly Batch[];
  /** From when the stack's latest deployment had succeeded, so that a retry is judged like the first try. */
  before: readonly Batch[];
}

/** Failures say nothing about the present once they are this old. */
const recentMs = 60_000;
const requestsKept = 25;
/** Within this time, every gateway that has requests reports. */
export const roundMs = 1.5 * trafficPeriodsMs.busy;

export class RecentRequests {
  readonly #services = new Map<ServiceId, ServiceRequests & { revisionId: RevisionId }>();

  constructor(readonly countedSinceMs: number) {}

  add(view: ClusterView, report: TrafficReport, nowMs: number): void {
    for (const id of this.#services.keys())
      if (view.services.get(id) === undefined) this.#services.delete(id);
    for (const [id, { routes = {} }] of Object.entries(report.services)) {
      const service = view.services.get(id);
      const batch = batchOf(Object.values(routes), nowMs);
      if (service === undefined || batch.requests === 0) continue;
      const { recent, before } = this.of(service, nowMs);
      const latest = historyOf(view, service.spec.Labels?.[stackLabel] ?? '').at(-1);
      const isSettled = latest === undefined || latest.state === 'succeeded';
      this.#services.set(service.id, {
        revisionId: service.revisionId,
        recent: withBatch(recent, batch),
        before: isSettled ? withBatch(before, batch) : before,
      });
    }
  }

  of({ id, revisionId }: Readonly<Service>, nowMs: number): ServiceRequests {
    const known = this.#services.get(id);
    return {
      recent:
        known?.revisionId === revisionId ? known.recent.filter(({ atMs }) => nowMs - atMs < recentMs) : [],
      before: known?.before ?? [],
    };
  }
}

function batchOf(routes: readonly RevisionTraffic[], atMs: number): Batch {
  const sum = (key: 'requests' | 'errors' | 'rejected' | 'unanswered'): number =>
    routes.reduce((total, route) => total + (route[key] ?? 0), 0);
  return {
    atMs,
    requests: sum('requests'),
    errors: sum('errors'),
    rejected: sum('rejected'),
    unanswered: sum('unanswered'),
  };
}

function withBatch(batches: readonly Batch[], batch: Batch): Batch[] {
  let newer = 0;
  return [batch, ...batches].filter(
    ({ requests, atMs }) =>
      (newer += requests) - requests < requestsKept || Math.abs(batch.atMs - atMs) < roundMs,
  );
}

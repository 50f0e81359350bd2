/** The latest requests to each service at the gateways, and those from before its stack began to change. */
import {
  isJob,
  isTerminal,
  isWanted,
  stackLabel,
  trafficPeriodsMs,
  type ClusterView,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceTraffic,
  type TrafficReport,
} from '#libs/model';
import { isScheduled } from '#libs/orchestrator';
import { historyOf, isOpen } from './deployment-table.js';
import { servicesOf } from './route-outcome.js';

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
  /** A program of the service's current version has sent an error. */
  hasOwnError: boolean;
  /** For a batch with errors: the services of the stack's open deployment that had a task yet to start, or a job running. */
  starting?: ServiceId[];
  /** One of those is another service, and is a job or has no running task. */
  isBesideOutage?: boolean;
}

/** Each list has the newest first. */
export interface ServiceRequests {
  /** Since the service got its current version. */
  recent: readonly Batch[];
  /** Of those, the ones that went to that version's tasks, and to older tasks. Only requests and errors are known. */
  current: readonly Batch[];
  older: readonly Batch[];
  /** From when the stack's latest deployment had succeeded, so that a retry is judged like the first try. */
  before: readonly Batch[];
}

/** Failures from before the stack began to change say nothing about the present once they are this old. */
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
    for (const [id, traffic] of Object.entries(report.services)) {
      const service = view.services.get(id);
      const batch = service && batchOf(traffic, service.revisionId, nowMs);
      if (service === undefined || !batch?.requests) continue;
      const { recent, current, older, before } = this.of(view, service, nowMs);
      if (batch.errors > 0) {
        const starting = startingBeside(view, service);
        batch.starting = starting.map((each) => each.id);
        batch.isBesideOutage = starting.some((each) => each.id !== id && isOut(view, each));
      }
      const isSettled = changingSinceMs(view, service) === Infinity;
      this.#services.set(service.id, {
        revisionId: service.revisionId,
        recent: withBatch(recent, batch),
        current: withBatch(
          current,
          partOf(traffic, (revisionId) => revisionId === service.revisionId, nowMs),
        ),
        older: withBatch(
          older,
          partOf(traffic, (revisionId) => revisionId !== service.revisionId, nowMs),
        ),
        before: isSettled ? withBatch(before, batch) : before,
      });
    }
  }

  of(view: ClusterView, service: Readonly<Service>, nowMs: number): ServiceRequests {
    const known = this.#services.get(service.id);
    const fromMs = Math.min(nowMs - recentMs, changingSinceMs(view, service));
    const listed = (list: 'recent' | 'current' | 'older'): Batch[] =>
      known?.revisionId === service.revisionId ? known[list].filter(({ atMs }) => atMs > fromMs) : [];
    return {
      recent: listed('recent'),
      current: listed('current'),
      older: listed('older'),
      before: known?.before ?? [],
    };
  }
}

/** When the first deployment after the stack's last success began, if there is one. */
export function changingSinceMs(view: ClusterView, { spec }: Readonly<Service>): number {
  const history = historyOf(view, spec.Labels?.[stackLabel] ?? '');
  return history[history.findLastIndex(({ state }) => state === 'succeeded') + 1]?.createdAtMs ?? Infinity;
}

/** True for a job that runs, such as a migration, and for a service with no running task. */
const isOut = (view: ClusterView, { id, spec }: Readonly<Service>): boolean =>
  isJob(spec) || !view.tasksOfService(id).some(({ status }) => status.state === 'running');

function startingBeside(view: ClusterView, { spec }: Readonly<Service>): Readonly<Service>[] {
  const latest = historyOf(view, spec.Labels?.[stackLabel] ?? '').at(-1);
  const services = servicesOf(view, latest && isOpen(latest) ? latest.steps : []).filter(
    (each) => !isScheduled(view, each),
  );
  return services.filter(({ id, spec: own }) =>
    view
      .tasksOfService(id)
      .some(
        (task) =>
          isWanted(task) && !isTerminal(task.status.state) && (isJob(own) || task.status.state !== 'running'),
      ),
  );
}

function batchOf({ routes = {}, revisions }: ServiceTraffic, current: RevisionId, atMs: number): Batch {
  const sum = (key: 'requests' | 'errors' | 'rejected' | 'unanswered'): number =>
    Object.values(routes).reduce((total, route) => total + (route[key] ?? 0), 0);
  return {
    atMs,
    requests: sum('requests'),
    errors: sum('errors'),
    rejected: sum('rejected'),
    unanswered: sum('unanswered'),
    hasOwnError: sum('errors') > sum('unanswered') && (revisions[current]?.errors ?? 0) > 0,
  };
}

function partOf({ revisions }: ServiceTraffic, counts: (revisionId: string) => boolean, atMs: number): Batch {
  const part = { atMs, requests: 0, errors: 0, rejected: 0, unanswered: 0, hasOwnError: false };
  for (const [revisionId, { requests, errors }] of Object.entries(revisions)) {
    if (!counts(revisionId)) continue;
    part.requests += requests;
    part.errors += errors;
  }
  return part;
}

function withBatch(batches: readonly Batch[], batch: Batch): readonly Batch[] {
  if (batch.requests === 0) return batches;
  let newer = 0;
  return [batch, ...batches].filter(
    ({ requests, atMs }) =>
      (newer += requests) - requests < requestsKept || Math.abs(batch.atMs - atMs) < roundMs,
  );
}

/** On the leader: checks the gateways' reports, passes them to subscribers, and knows which gateways have gone silent. */
import {
  emptyTraffic,
  optionalTrafficCounts,
  trafficPeriodsMs,
  trafficReportKind,
  type ClusterStore,
  type ClusterView,
  type NodeId,
  type RevisionTraffic,
  type ServiceId,
  type ServiceTraffic,
  type TrafficReport,
} from '#libs/model';
import type { Clock } from '../../timing/clock.js';
import type { NodeReports } from '../../cluster/sessions/node-reports.js';

export type TrafficListener = (nodeId: NodeId, report: TrafficReport) => void;

export interface TrafficFeedOptions {
  store: Pick<ClusterStore, 'view'>;
  reports: Pick<NodeReports, 'subscribe'>;
  clock: Clock;
}

/** A gateway is silent when its next report is this late. */
export const reportLateMs = 4_000;
/** Far above any real value, and low enough that sums stay exact. */
const amountMax = 2 ** 40;

export class TrafficFeed {
  readonly #options: TrafficFeedOptions;
  readonly #listeners = new Set<TrafficListener>();
  /** The newest report of each node that has a gateway. */
  readonly #gateways = new Map<NodeId, { dueAtMs: number; report: TrafficReport }>();
  #unsubscribe: (() => void) | undefined;

  constructor(options: TrafficFeedOptions) {
    this.#options = options;
  }

  start(): void {
    this.#unsubscribe ??= this.#options.reports.subscribe(trafficReportKind, (nodeId, body) =>
      this.receive(nodeId, body),
    );
  }

  stop(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
    this.#gateways.clear();
  }

  /** Reports arrive only while this manager leads. Returns a function that ends the subscription. */
  subscribe(listener: TrafficListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  receive(nodeId: NodeId, body: unknown): void {
    const { store, clock } = this.#options;
    const report = decodeReport(body, store.view());
    const isBusy = Object.keys(report.services).length > 0;
    const dueAtMs = clock.nowMs() + trafficPeriodsMs[isBusy ? 'busy' : 'idle'] + reportLateMs;
    if (report.isOff) this.#gateways.delete(nodeId);
    else this.#gateways.set(nodeId, { dueAtMs, report });
    for (const listener of this.#listeners) listener(nodeId, report);
  }

  /** Gateways whose traffic is unknown now. Idle gateways keep reporting, and nodes that are down have no gateway. */
  silentGateways(): NodeId[] {
    const { store, clock } = this.#options;
    const { nodes } = store.view();
    const silent: NodeId[] = [];
    for (const [nodeId, { dueAtMs }] of this.#gateways) {
      if (dueAtMs >= clock.nowMs()) continue;
      if ((nodes.get(nodeId)?.status.state ?? 'down') === 'down') this.#gateways.delete(nodeId);
      else silent.push(nodeId);
    }
    return silent;
  }

  /** The newest report of each gateway that is not silent. */
  latestReports(): TrafficReport[] {
    const nowMs = this.#options.clock.nowMs();
    return [...this.#gateways.values()].filter(({ dueAtMs }) => dueAtMs >= nowMs).map(({ report }) => report);
  }
}

function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

function amountOf(value: unknown): number {
  return typeof value === 'number' && value > 0 && value < amountMax ? value : 0;
}

/** Keeps the services that exist. Anything malformed counts as 0. */
function decodeReport(body: unknown, view: ClusterView): TrafficReport {
  const { periodMs, services: sent, isOff } = fieldsOf(body);
  const services: Record<ServiceId, ServiceTraffic> = {};
  for (const [id, traffic] of Object.entries(fieldsOf(sent))) {
    const service = view.services.get(id);
    if (service === undefined) continue;
    const { open, held, busyMs, routes, revisions } = fieldsOf(traffic);
    services[service.id] = {
      open: amountOf(open),
      held: amountOf(held),
      busyMs: amountOf(busyMs),
      routes: decodeParts(routes),
      revisions: decodeParts(revisions),
    };
  }
  return { periodMs: amountOf(periodMs), services, ...(isOff === true ? { isOff } : {}) };
}

function decodeParts(parts: unknown): Record<string, RevisionTraffic> {
  return Object.fromEntries(
    Object.entries(fieldsOf(parts)).map(([name, part]) => {
      const { requests, errors, open, latency: sent } = fieldsOf(part);
      const { counts, sum } = fieldsOf(sent);
      const { latency } = emptyTraffic();
      latency.counts = latency.counts.map((_, at) => amountOf(fieldsOf(counts)[at]));
      latency.sum = amountOf(sum);
      const traffic: RevisionTraffic = {
        requests: amountOf(requests),
        errors: amountOf(errors),
        open: amountOf(open),
        latency,
      };
      for (const field of optionalTrafficCounts)
        if (field in fieldsOf(part)) traffic[field] = amountOf(fieldsOf(part)[field]);
      return [name, traffic];
    }),
  );
}

/** Sums the gateways' reports into rates for the cluster and for each service, route and revision. Pure. */
import {
  addTraffic,
  emptyTraffic,
  quantile,
  type RevisionTraffic,
  type ServiceId,
  type TrafficReport,
  type Usage,
} from '#libs/model';

export interface Rates {
  requestsPerSecond: number;
  errorsPerSecond: number;
  openRequests: number;
  /** 0 without requests. */
  p95Ms: number;
}

export type Part = 'routes' | 'revisions';

export interface ServiceRates extends Record<Part, Map<string, Rates>> {
  total: Rates;
}

interface Sums extends Record<Part, Map<string, RevisionTraffic>> {
  /** What clients saw: the sum of the routes. */
  total: RevisionTraffic;
}

interface Step {
  fromMs: number;
  services: Map<ServiceId, Sums>;
}

export const parts: readonly Part[] = ['routes', 'revisions'];
/** The shortest period over which a rate is computed. A shorter one would turn a single report into a huge rate. */
const spanMsMin = 1_000;

export class TrafficRates {
  #previous: Step | undefined;
  #current: Step;

  constructor(nowMs: number) {
    this.#current = { fromMs: nowMs, services: new Map() };
  }

  add(report: TrafficReport): void {
    for (const [id, traffic] of Object.entries(report.services)) {
      const sums = sumsOf(this.#current.services, id as ServiceId);
      for (const part of parts)
        for (const [name, counts] of Object.entries(traffic[part] ?? {})) {
          addTraffic(entryOf(sums[part], name), counts);
          if (part === 'routes') addTraffic(sums.total, counts);
        }
    }
  }

  /**
   * Rates over the last step and the running one, with the open requests of `latest`. Undefined for a service that has had no
   * request under this leader.
   */
  ofService(id: ServiceId, latest: readonly TrafficReport[], nowMs: number): ServiceRates | undefined {
    return serviceRates(id, this.#steps(), latest, nowMs);
  }

  ofCluster(latest: readonly TrafficReport[], nowMs: number): Rates {
    return clusterRates(this.#steps(), latest, nowMs);
  }

  /** Ends the running step and returns its points for the history, the most important first. */
  endStep(
    latest: readonly TrafficReport[],
    nowMs: number,
    exists: (id: ServiceId) => boolean,
  ): [subject: string, point: Usage][] {
    const step = this.#current;
    this.#previous = step;
    this.#current = { fromMs: nowMs, services: new Map() };
    const totals: [string, Usage][] = [];
    const details: [string, Usage][] = [];
    if (latest.length > 0)
      totals.push([trafficSubject('cluster'), pointOf(clusterRates([step], latest, nowMs))]);
    for (const id of step.services.keys()) {
      if (!exists(id)) continue;
      // An idle service keeps its entry, so that its history shows zeros instead of a gap.
      sumsOf(this.#current.services, id);
      const rates = serviceRates(id, [step], latest, nowMs)!;
      totals.push([trafficSubject(id), pointOf(rates.total)]);
      for (const part of parts)
        for (const [name, each] of rates[part]) details.push([trafficSubject(id, part, name), pointOf(each)]);
    }
    return [...totals, ...details];
  }

  #steps(): Step[] {
    return this.#previous === undefined ? [this.#current] : [this.#previous, this.#current];
  }
}

export function trafficSubject(...path: string[]): string {
  return ['traffic', ...path].join('/');
}

/** The history keeps four whole numbers per point, so rates are stored in thousandths. */
function pointOf({ requestsPerSecond, errorsPerSecond, openRequests, p95Ms }: Rates): Usage {
  return [requestsPerSecond, errorsPerSecond, openRequests, p95Ms].map((value) =>
    Math.round(value * 1000),
  ) as Usage;
}

export function ratesOfPoint([requests, errors, open, p95]: Readonly<Usage>): Rates {
  return {
    requestsPerSecond: requests / 1000,
    errorsPerSecond: errors / 1000,
    openRequests: open / 1000,
    p95Ms: p95 / 1000,
  };
}

function serviceRates(
  id: ServiceId,
  steps: readonly Step[],
  latest: readonly TrafficReport[],
  nowMs: number,
): ServiceRates | undefined {
  const all = steps.flatMap(({ services }) => services.get(id) ?? []);
  if (all.length === 0) return undefined;
  const now = latest.flatMap(({ services }) => services[id] ?? []);
  const spanMs = nowMs - steps[0]!.fromMs;
  const ratesOfPart = (part: Part): Map<string, Rates> =>
    new Map(
      [...new Set(all.flatMap((sums) => [...sums[part].keys()]))].sort().map((name) => {
        const counts = all.flatMap((sums) => sums[part].get(name) ?? []);
        const open = now.map(
          (traffic) => (traffic[part] as Record<string, RevisionTraffic>)?.[name]?.open ?? 0,
        );
        return [name, ratesOf(counts, open, spanMs)];
      }),
    );
  const totals = all.map(({ total }) => total);
  const open = now.map((traffic) => traffic.open);
  return {
    total: ratesOf(totals, open, spanMs),
    routes: ratesOfPart('routes'),
    revisions: ratesOfPart('revisions'),
  };
}

function clusterRates(steps: readonly Step[], latest: readonly TrafficReport[], nowMs: number): Rates {
  const totals = steps.flatMap(({ services }) => Array.from(services.values(), ({ total }) => total));
  const open = latest.flatMap(({ services }) => Object.values(services).map((traffic) => traffic.open));
  return ratesOf(totals, open, nowMs - steps[0]!.fromMs);
}

function ratesOf(counts: readonly RevisionTraffic[], open: readonly number[], spanMs: number): Rates {
  const sum = emptyTraffic();
  for (const each of counts) addTraffic(sum, each);
  const perSecond = (count: number): number => Math.round((count * 1e6) / Math.max(spanMs, spanMsMin)) / 1000;
  return {
    requestsPerSecond: perSecond(sum.requests),
    errorsPerSecond: perSecond(sum.errors),
    openRequests: open.reduce((total, each) => total + each, 0),
    p95Ms: Math.round(quantile(sum.latency, 0.95) * 10_000) / 10,
  };
}

function sumsOf(services: Map<ServiceId, Sums>, id: ServiceId): Sums {
  let sums = services.get(id);
  if (sums === undefined)
    services.set(id, (sums = { total: emptyTraffic(), routes: new Map(), revisions: new Map() }));
  return sums;
}

function entryOf(entries: Map<string, RevisionTraffic>, name: string): RevisionTraffic {
  let entry = entries.get(name);
  if (entry === undefined) entries.set(name, (entry = emptyTraffic()));
  return entry;
}

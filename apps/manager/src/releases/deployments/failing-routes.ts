/** A service's requests are judged together, so a busy route would hide another one on which nothing works. Pure. */
import { stackLabel, type ClusterView, type Service, type ServiceTraffic } from '#libs/model';
import { historyOf } from './deployment-table.js';
import type { Batch, RouteRun } from './request-shares.js';

export type RouteRuns = ReadonlyMap<string, RouteRun>;

/** Changes with everything that may have cured a route. */
export function versionOf(view: ClusterView, { spec, revisionId }: Readonly<Service>): string {
  const changed = historyOf(view, spec.Labels?.[stackLabel] ?? '').findLast(
    ({ steps, data }) => data?.action === 'restore' || steps.some(({ hasWritten }) => hasWritten),
  );
  return `${revisionId} ${changed?.number}`;
}

const releasedAtMs = (view: ClusterView, { spec }: Readonly<Service>): number =>
  historyOf(view, spec.Labels?.[stackLabel] ?? '').findLast(({ state }) => state === 'succeeded')
    ?.createdAtMs ?? 0;

/** The batch is the current version's part of the report. An older version's faults say nothing about it. */
export function withRouteReport(
  view: ClusterView,
  service: Readonly<Service>,
  runs: RouteRuns | undefined,
  { routes = {} }: ServiceTraffic,
  { atMs, errors: ownErrors }: Batch,
): RouteRuns {
  const next = new Map(runs);
  for (const [route, traffic] of Object.entries(routes)) {
    const { requests, errors, rejected = 0, redirected = 0, faults = 0 } = traffic;
    const served = requests - errors - rejected - redirected;
    const run = runs?.get(route) ?? { route, faults: 0 };
    if (served > 0) next.set(route, { route, faults: 0 });
    else if (faults > 0 && ownErrors > 0) {
      const version = versionOf(view, service);
      // A release that has succeeded without any fault may have cured the route.
      const isFresh = (run.untilMs ?? -Infinity) < releasedAtMs(view, service);
      const fromMs = isFresh && run.version !== version ? atMs : (run.fromMs ?? atMs);
      const earlier = run.version === version ? run.faults : 0;
      next.set(route, {
        ...run,
        faults: earlier + faults,
        version,
        fromMs,
        untilMs: atMs,
      });
    }
  }
  return next;
}

/** The route with the most faults since its last success. Undefined for a sole route. */
export function worstRoute(
  view: ClusterView,
  service: Readonly<Service>,
  runs: RouteRuns | undefined,
): RouteRun | undefined {
  if (runs === undefined || runs.size < 2) return undefined;
  return [...runs.values()]
    .filter(({ faults, version }) => faults > 0 && version === versionOf(view, service))
    .sort((a, b) => b.faults - a.faults)[0];
}

export const routeFaults = ({ spec }: Readonly<Service>, { route, faults }: RouteRun): string =>
  `the last ${faults} requests to service ${spec.Name} on its route ${route} got a 5xx status`;

/** A service's requests are judged together, so a busy route would hide another one on which nothing works. Pure. */
import {
  stackLabel,
  type ClusterView,
  type RevisionTraffic,
  type Service,
  type ServiceTraffic,
} from '#libs/model';
import { mayMissByChance } from '#libs/orchestrator';
import { historyOf } from './deployment-table.js';
import { countMin, pauseMsMax, roundMs, visitsMin, type Batch, type FailingRoute } from './request-shares.js';

/** How a route served its visitors while no deployment had changed its stack. */
interface Usual {
  served: number;
  rejected: number;
  spanMs: number;
  answerMs: number;
}

/** One route's failures since its last success. */
interface RouteRun {
  faults: number;
  rejected: number;
  /** How many more requests wait for an answer than before, plus those whose clients gave up. */
  stuck: number;
  /** What was deployed when they were counted. */
  version?: string;
  fromMs?: number;
  untilMs?: number;
  servedAtMs?: number;
  usual?: Usual | undefined;
}

export type RouteRuns = ReadonlyMap<string, RouteRun>;

const none = { faults: 0, rejected: 0, stuck: 0 };
/** Older requests count for less and less once there are so many. */
const usualMax = 200;
/** Even on a route that usually answers at once, a request hangs only after this long. */
const hangMsMin = 10_000;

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

interface RouteReport {
  routes: ServiceTraffic['routes'];
  /** The same gateway's previous report. */
  last: ServiceTraffic['routes'];
  /** The current version's part. An older version's failures say nothing about it. */
  own: Batch;
  version: string;
  isSettled: boolean;
}

export function withRouteReport(
  view: ClusterView,
  service: Readonly<Service>,
  runs: RouteRuns | undefined,
  { routes = {}, last = {}, own, version, isSettled }: RouteReport,
): RouteRuns {
  const { atMs } = own;
  const next = new Map(runs);
  for (const [route, traffic] of Object.entries(routes)) {
    const { requests, errors, rejected = 0, redirected = 0, abandoned = 0, waiting = 0 } = traffic;
    const served = requests - errors - rejected - redirected;
    const run = runs?.get(route) ?? none;
    const { usual, servedAtMs = atMs, untilMs = -Infinity, fromMs = atMs }: RouteRun = run;
    if (served > 0) {
      const sums = isSettled ? withUsual(usual, traffic, served, run.rejected, atMs - servedAtMs) : usual;
      next.set(route, { ...none, servedAtMs: atMs, usual: sums });
      continue;
    }
    const added = {
      faults: own.errors > 0 ? (traffic.faults ?? 0) : 0,
      rejected: own.missing ? rejected - abandoned : 0,
      stuck: abandoned + waiting - (last[route]?.waiting ?? 0),
    };
    if (!added.faults && !added.rejected && !added.stuck) continue;
    const isSame = runs?.get(route)?.version === version;
    const earlier = isSame ? run : none;
    next.set(route, {
      ...run,
      faults: earlier.faults + added.faults,
      rejected: earlier.rejected + added.rejected,
      stuck: Math.max(0, earlier.stuck + added.stuck),
      version,
      // A release that has succeeded without any failure may have cured the route.
      fromMs: !isSame && untilMs < releasedAtMs(view, service) ? atMs : fromMs,
      untilMs: atMs,
    });
  }
  return next;
}

function withUsual(
  usual: Usual = { served: 0, rejected: 0, spanMs: 0, answerMs: 0 },
  { requests, rejected = 0, latency }: RevisionTraffic,
  served: number,
  rejectedBefore: number,
  gapMs: number,
): Usual {
  const weight = usual.served > usualMax ? 0.5 : 1;
  return {
    served: weight * usual.served + served,
    rejected: weight * usual.rejected + rejected + rejectedBefore,
    spanMs: weight * usual.spanMs + Math.min(gapMs, pauseMsMax),
    answerMs: Math.max(weight * usual.answerMs, (1_000 * latency.sum) / requests),
  };
}

/** The route with the clearest failures since its last success. Undefined for a sole route. */
export function worstRoute(
  view: ClusterView,
  service: Readonly<Service>,
  runs: RouteRuns | undefined,
  nowMs: number,
): FailingRoute | undefined {
  if (runs === undefined || runs.size < 2) return undefined;
  const version = versionOf(view, service);
  return [...runs]
    .flatMap(([route, run]) =>
      run.version === version ? failuresOf(route, run, usualBefore(run, runs), nowMs) : [],
    )
    .sort((a, b) => Number(b.isCertain) - Number(a.isCertain) || b.count - a.count)[0];
}

/** A route's name has its port in it. So a route that the last release lacked takes the place of one whose successes have just ended. */
function usualBefore(run: RouteRun, runs: RouteRuns): Usual | undefined {
  const { fromMs = 0 } = run;
  const endedThen = ({ servedAtMs = -Infinity, usual }: RouteRun): boolean =>
    (usual?.served ?? 0) >= visitsMin &&
    servedAtMs > fromMs - pauseMsMax &&
    servedAtMs < fromMs + 2 * roundMs;
  return (run.usual === undefined ? [...runs.values()] : [run]).find(endedThen)?.usual;
}

/** A 5xx status is a failure anywhere. A 4xx status or a long wait is one only where the visitors were served until then. */
function failuresOf(
  route: string,
  { faults, rejected, stuck, fromMs = 0, untilMs = 0 }: RouteRun,
  usual: Usual | undefined,
  nowMs: number,
): FailingRoute[] {
  const found = (count: number, what: FailingRoute['what'], isCertain: boolean): FailingRoute[] =>
    count > 0 ? [{ route, count, what, isCertain, fromMs, untilMs }] : [];
  const errors = found(faults, 'a 5xx status', faults >= countMin);
  if (usual === undefined) return errors;
  const share = usual.rejected / (usual.rejected + usual.served);
  // A scanner sends many requests at once, between two visitors.
  const expected = (usual.served * (untilMs - fromMs)) / Math.max(roundMs, usual.spanMs);
  const isLost = rejected >= countMin && expected >= countMin && !mayMissByChance(share, rejected);
  const hangs = stuck >= countMin && nowMs - fromMs >= hangMsMin + 2 * usual.answerMs;
  return [
    ...errors,
    ...found(rejected > 1 && !mayMissByChance(share, 2 * countMin) ? rejected : 0, 'a 4xx status', isLost),
    ...found(stuck, 'no answer', hangs),
  ];
}

export const routeFaults = ({ spec }: Readonly<Service>, { route, count, what }: FailingRoute): string =>
  `the last ${count} requests to service ${spec.Name} on its route ${route} got ${what}`;

/**
 * The last part of a deployment's proof: whether the gateway serves the routes of its services, and whether requests
 * succeed there. Their rollouts have already shown that the tasks listen. Pure.
 */
import { hostNetwork, wantedReplicas, type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import type { FailureStreaks } from '../../traffic/failure-streaks.js';
import type { RouteDto } from '../../traffic/gateway/gateway.dto.js';
import { presentRoutes } from '../../traffic/gateway/route-list.js';
import type { Step } from './deployment-table.js';

/** A gateway starts with the cluster's first route, and takes a port a few seconds after it has become free. */
const gatewayWaitMs = { starting: 60_000, down: 10_000, disabled: 0, traefik: 0 };

/** `lateMs` is how long after a failed request its gateway may report it. */
const failingRequests = { countMin: 5, waitMs: 10_000, lateMs: 3_000 };

export type Streaks = Pick<FailureStreaks, 'of'>;

/** The deployment fails with `reason`, once that has been so for `waitMs`. */
interface RouteFailure {
  reason: string;
  waitMs: number;
}

/**
 * A service that is about to be pruned may be all that still serves, so it stays while a route has no gateway. That
 * does not apply if it may hold the gateway's port itself, as the proxy that the routes replace does.
 */
export function failureBeforePruning(view: ClusterView, steps: readonly Step[]): RouteFailure | undefined {
  if (steps.some(({ stage, state }) => stage !== 'prune' && state !== 'done')) return undefined;
  const pruned = steps.flatMap(({ kind, state, objectId = '' }) =>
    kind === 'service' && state === 'queued' ? (view.services.get(objectId)?.spec ?? []) : [],
  );
  if (pruned.length === 0) return undefined;
  const isInTheWay = ({ EndpointSpec, TaskTemplate }: ServiceSpec, { urls }: RouteDto): boolean => {
    const ports = [80, 443, ...urls.map((url) => Number(/:(\d+)(\/|$)/.exec(url)?.[1]))];
    return (
      (EndpointSpec?.Ports ?? []).some(({ PublishedPort = 0 }) => ports.includes(PublishedPort)) ||
      (TaskTemplate.Networks ?? []).some(({ Target }) => Target === hostNetwork)
    );
  };
  return routeFailure(
    view,
    steps,
    (route) =>
      route.noGateway === 'disabled' ||
      (route.noGateway !== undefined && !pruned.some((spec) => isInTheWay(spec, route))),
  );
}

/** Undefined if all routes that count work. */
export function routeFailure(
  view: ClusterView,
  steps: readonly Step[],
  counts: (route: RouteDto) => boolean = () => true,
): RouteFailure | undefined {
  const failed = presentRoutes(view, servicesOf(view, steps)).filter(
    (route) => counts(route) && failureOf(route) !== undefined,
  );
  const [first] = failed;
  if (first === undefined) return undefined;
  const address = first.urls[0] ?? (first.rule || first.name);
  const more = failed.length > 1 ? ` (and ${failed.length - 1} more)` : '';
  return {
    reason: `service ${first.service} cannot be reached at ${address}: ${failureOf(first)}${more}`,
    waitMs: Math.min(...failed.map(({ noGateway }) => (noGateway ? gatewayWaitMs[noGateway] : 0))),
  };
}

/**
 * Undefined unless one of the services has answered none of its recent requests. `sinceMs` is when the deployment began to wait
 * for one to succeed. If it has changed anything, that may have been the cure, so only later failures count against it.
 */
export function requestFailure(
  { view, nowMs, streaks }: { view: ClusterView; nowMs: number; streaks?: Streaks },
  steps: readonly Step[],
  sinceMs = nowMs,
): RouteFailure | undefined {
  const { countMin, waitMs, lateMs } = failingRequests;
  const needsLater = nowMs - sinceMs >= waitMs && steps.some(({ hasWritten }) => hasWritten);
  for (const service of servicesOf(view, steps)) {
    const streak = streaks?.of(view, service.id, nowMs);
    if (
      streak === undefined ||
      Math.max(streak.unanswered, streak.regressed) < countMin ||
      wantedReplicas(service) === 0
    )
      continue;
    if (needsLater && streak.lastAtMs <= sinceMs + lateMs) continue;
    const { Name: name } = service.spec;
    const what =
      streak.unanswered >= countMin
        ? `the last ${streak.unanswered} requests to service ${name} got no answer from it`
        : `the last ${streak.regressed} requests to service ${name} failed, although its earlier version worked`;
    return { reason: `${what}. See "enxame logs ${name}"`, waitMs };
  }
  return undefined;
}

/** For an undo: open pages of the newer version may go on to ask for what the older one lacks. */
export function withoutRegressions(streaks: Streaks | undefined): Streaks {
  return {
    of: (...question) => {
      const streak = streaks?.of(...question);
      return streak && { ...streak, regressed: 0 };
    },
  };
}

/** Other errors that the program sends may be old, or meant, as a maintenance page is. They only earn a warning. */
export function withErrorWarning(
  { view, nowMs, streaks }: { view: ClusterView; nowMs: number; streaks?: Streaks },
  step: Step,
): Step {
  const [service] = servicesOf(view, [step]);
  const count = (service && streaks?.of(view, service.id, nowMs)?.count) ?? 0;
  if (count < failingRequests.countMin) return step;
  const warning = `its last ${count} requests all got a 5xx status. See "enxame logs ${step.name}"`;
  return { ...step, warnings: [...(step.warnings ?? []), warning] };
}

function servicesOf(view: ClusterView, steps: readonly Step[]): Readonly<Service>[] {
  return steps.flatMap(({ stage, objectId = '' }) =>
    stage === 'services' ? (view.services.get(objectId) ?? []) : [],
  );
}

function failureOf({ name, state, errors, certificates, noGateway }: RouteDto): string | undefined {
  if (noGateway === 'traefik') return undefined;
  if (noGateway === 'disabled') return 'the gateway is disabled. Run "enxame gateway enable"';
  if (noGateway !== undefined) return 'no node\'s gateway listens on its port. See "enxame status"';
  // Traefik's labels may describe routers that only Traefik serves, such as that of its dashboard.
  if (state === 'active' || (state === 'refused' && !name.includes('@enxame'))) return undefined;
  // A route without tasks and without an error of its own belongs to a service that sleeps, or was stopped on purpose.
  return errors.length > certificates.filter(({ error }) => error).length ? errors[0] : undefined;
}

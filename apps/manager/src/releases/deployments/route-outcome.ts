/**
 * Part of a deployment's proof: whether the gateway serves the routes of its services. Their rollouts have already shown
 * that the tasks listen. Pure.
 */
import { hostNetwork, type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import type { RouteDto } from '../../traffic/gateway/gateway.dto.js';
import { presentRoutes } from '../../traffic/gateway/route-list.js';
import type { Step } from './deployment-table.js';

/** The deployment fails with `reason`. A gateway starts with the first route, and takes a port once it is free, so it gets time. */
export interface RouteFailure {
  reason: string;
  awaitsGateway: boolean;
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
    awaitsGateway: failed.every(({ noGateway }) => noGateway === 'starting' || noGateway === 'down'),
  };
}

export function servicesOf(view: ClusterView, steps: readonly Step[]): Readonly<Service>[] {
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

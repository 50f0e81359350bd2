/** The TCP ports on which clients reach a service's tasks: those that routes and published ports lead to. Pure. */
import { declarationOf, hasListener, isOwnRoute, targetFor, type Route, type Target } from '#libs/gateway';
import {
  chosenPortMin,
  type ClusterView,
  type ServedBy,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { keepsTasks, rolloutsAround, specOfRevision, TemplateComparison } from '#libs/orchestrator';
import { readingOf, routesIn } from './gateway/cluster-routes.js';
import { changedListenersOf, previousListenersOf } from './gateway/gateway-endpoints.js';
import { isLeftToTraefik } from './gateway/route-list.js';

/** Includes the routes whose host name another service still holds, because a deployment may be about to remove that one. */
export function routedTargets(view: ClusterView, { id }: Readonly<Service>): Target[] {
  const { statuses = [], routes = [] } = routesIn(view).get(id) ?? {};
  const targets = statuses.flatMap((status) => {
    const route = routes.find(({ name }) => name === status.name);
    const isUnused = !isOwnRoute(status) && (isLeftToTraefik(view, status) || (route && redirects(route)));
    return status.target?.serviceId === id && status.state !== 'closed' && !isUnused ? status.target : [];
  });
  return [...new Set(targets)];
}

/**
 * True for a route that only redirects. Its port is ignored, because Traefik demands one even then, and people make one
 * up.
 */
function redirects({ middlewares, schemes }: Route): boolean {
  return middlewares.some(
    (each) =>
      each.kind === 'redirect-pattern' || (each.kind === 'redirect-scheme' && !schemes.includes(each.scheme)),
  );
}

/** A task of an earlier version keeps the port of its own labels. Undefined if neither a label nor the image names one. */
export function routedPortOf(
  view: ClusterView,
  target: Target,
  task: Readonly<Task>,
  listeners = changedListenersOf(view, task),
): number | undefined {
  return targetFor(target, { listeners }).port ?? exposedPortOf(task);
}

/** Undefined unless the task's image exposes exactly one port. */
export function exposedPortOf({ status }: Readonly<Task>): number | undefined {
  const [exposedPort, another] = status.container?.exposedPorts ?? [];
  return another === undefined ? exposedPort : undefined;
}

function tcpPortsOf(spec: ServiceSpec): { target: number; published: number }[] {
  return (spec.EndpointSpec?.Ports ?? []).flatMap(({ Protocol = 'tcp', TargetPort, PublishedPort = 0 }) =>
    Protocol === 'tcp' && TargetPort ? { target: TargetPort, published: PublishedPort } : [],
  );
}

/** True if the last change of the spec kept the tasks, but sends their clients to other ports. */
export function movesOnlyPorts(view: ClusterView, service: Readonly<Service>): boolean {
  const { spec, previousSpec = spec, revisionId, previousRevisionId } = service;
  if (previousRevisionId !== revisionId) return false;
  const isRepublished = JSON.stringify(tcpPortsOf(spec)) !== JSON.stringify(tcpPortsOf(previousSpec));
  return isRepublished || previousListenersOf(view, service) !== undefined;
}

/** Returns the routes' targets and the published ports' targets that the last change of the spec has moved. */
export function movedTargetsOf(view: ClusterView, service: Readonly<Service>): (Target | number)[] {
  const { spec, previousSpec = spec } = service;
  const [listeners, earlier] = [previousListenersOf(view, service), tcpPortsOf(previousSpec)];
  const isMoved = ({ target, published }: (typeof earlier)[number]): boolean =>
    published > 0 && earlier.some((port) => port.published === published && port.target !== target);
  return [
    ...routedTargets(view, service).filter((target) => targetFor(target, { listeners }) !== target),
    ...tcpPortsOf(spec)
      .filter(isMoved)
      .map(({ target }) => target),
  ];
}

/**
 * If the update replaces the stable version, returns that version's `Rollout.servedPorts`. Otherwise the result is
 * empty.
 */
export function provenPortsOf(view: ClusterView, service: Readonly<Service>): Record<string, ServedBy> {
  const { rollouts, revisionId, previousRevisionId, stableRevisionId } = service;
  if (previousRevisionId === revisionId || previousRevisionId !== stableRevisionId || keepsTasks(service))
    return {};
  const all = rolloutsAround(view, rollouts!.at(-1)!.id)?.rollouts ?? [];
  const last = all.findLast(({ state, to }) => state === 'succeeded' && to.revisionId === stableRevisionId);
  return last?.servedPorts ?? {};
}

/** The key of a route's or a published port's target in `Rollout.servedPorts`. */
export const keyOf = (target: Target | number): string =>
  String(typeof target === 'number' ? target : (target.port ?? 'exposed'));

/** The key in `Rollout.servedPorts` that a route's or a published port's target had in the previous spec. */
export function formerKeyOf(view: ClusterView, service: Readonly<Service>, target: Target | number): string {
  if (typeof target !== 'number')
    return keyOf(targetFor(target, { listeners: previousListenersOf(view, service) }));
  const { spec, previousSpec = spec } = service;
  const published = tcpPortsOf(spec).find((port) => port.target === target)?.published || undefined;
  return String(tcpPortsOf(previousSpec).find((port) => port.published === published)?.target ?? target);
}

/** True if no route led to the target's port, in its protocol, before the last change of the spec. */
export function isAddedTarget(view: ClusterView, service: Readonly<Service>, target: Target): boolean {
  const { spec, previousSpec = spec } = service;
  const leadsThere = (each: ServiceSpec): boolean =>
    hasListener(declarationOf(each, readingOf(view)), target);
  return leadsThere(spec) && !leadsThere(previousSpec);
}

/** A running task, and the ports on which other machines can reach it. */
export interface Model {
  task: Readonly<Task>;
  /** If they are unknown, the task is assumed to serve all routes and published ports. */
  open: readonly number[] | undefined;
  /** True if the task represents the service as it was before the last change. */
  isEarlier: boolean;
}

function formerListenersOf(view: ClusterView, service: Readonly<Service>, task: Readonly<Task>) {
  const { previousRevisionId = service.revisionId } = service;
  const isPrevious =
    keepsTasks(service) || new TemplateComparison(view).runsButForConstraints(task, previousRevisionId);
  return (isPrevious ? previousListenersOf(view, service) : undefined) ?? changedListenersOf(view, task);
}

/** The port on which `model` served a route, if it did. */
export function formerPortOf(
  view: ClusterView,
  service: Readonly<Service>,
  target: Target,
  { task, open, isEarlier }: Model,
): number | undefined {
  const port = routedPortOf(
    view,
    target,
    task,
    isEarlier ? formerListenersOf(view, service, task) : undefined,
  );
  return port !== undefined && (open?.includes(port) ?? true) ? port : undefined;
}

/** Returns the ports that a task must open to serve what `model` does, `before` or `after` the last change of the spec. */
export function portsLike(
  view: ClusterView,
  service: Readonly<Service>,
  model: Model,
  { exposedPort = 0, side = 'after' }: { exposedPort?: number; side?: 'before' | 'after' } = {},
): Record<'routed' | 'published' | 'others', number[]> {
  const { task, open, isEarlier } = model;
  // An update may move a route or a published port to another port of the program, so each has one before and after.
  const routes = routedTargets(view, service).flatMap((target) => {
    const before = formerPortOf(view, service, target, model);
    return before === undefined ? [] : { before, after: target.port ?? exposedPort };
  });
  // An automatic rollback leaves no previous spec.
  const { spec, previousSpec = specOfRevision(view, service, task.revisionId) } = service;
  const [now, earlier] = [tcpPortsOf(spec), tcpPortsOf(isEarlier ? previousSpec : spec)];
  const added = now.filter((port) => !earlier.some(({ target }) => target === port.target));
  const left = earlier.filter((port) => !now.some(({ target }) => target === port.target));
  const ports = now.flatMap((port) => {
    const same = earlier.filter(({ published }) => published > 0 && published === port.published);
    // A port whose two numbers have both changed is recognized only if it is the one new port.
    const former = same.length === 0 && added.length === 1 && added[0] === port ? left : same;
    const before = [port, ...former].find(({ target }) => open?.includes(target) ?? true)?.target;
    return before === undefined ? [] : { before, after: port.target };
  });
  const [routed, published] = [routes, ports].map((each) => each.flatMap((port) => port[side] || []));
  const known = new Set([...routes, ...ports].flatMap(({ before, after }) => [before, after]));
  // No load balancer leads to a task on the host's network.
  const others = task.networks.length === 0 ? [] : (open ?? []);
  return {
    routed: [...new Set(routed)],
    published: [...new Set(published)],
    others: [...new Set(others.filter((port) => port < chosenPortMin && !known.has(port)))],
  };
}

/** The TCP ports on which clients reach a service's tasks: those that routes and published ports lead to. Pure. */
import { isOwnRoute, targetFor, type Route, type Target } from '#libs/gateway';
import { chosenPortMin, type ClusterView, type Service, type ServiceSpec, type Task } from '#libs/model';
import { routesIn } from './gateway/cluster-routes.js';
import { changedListenersOf } from './gateway/gateway-endpoints.js';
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

/** Traefik demands a port even for a router that only redirects, so people make one up. */
function redirects({ middlewares, schemes }: Route): boolean {
  return middlewares.some(
    (each) =>
      each.kind === 'redirect-pattern' || (each.kind === 'redirect-scheme' && !schemes.includes(each.scheme)),
  );
}

/** A task of an earlier version keeps the port of its own labels. Undefined if neither a label nor the image names one. */
export function routedPortOf(view: ClusterView, target: Target, task: Readonly<Task>): number | undefined {
  const [exposedPort, another] = task.status.container?.exposedPorts ?? [];
  const { port } = targetFor(target, { listeners: changedListenersOf(view, task) });
  return port ?? (another === undefined ? exposedPort : undefined);
}

export function publishedTargetsOf(spec: ServiceSpec | undefined): number[] {
  return (spec?.EndpointSpec?.Ports ?? []).flatMap(({ Protocol = 'tcp', TargetPort }) =>
    Protocol === 'tcp' && TargetPort ? TargetPort : [],
  );
}

/** A running task, and the ports on which other machines can reach it. */
export interface Model {
  task: Readonly<Task>;
  /** If they are unknown, the task is assumed to serve all routes and published ports. */
  open: readonly number[] | undefined;
}

/** Returns the ports that a task of the current version must open to serve what `model` does. */
export function portsLike(
  view: ClusterView,
  service: Readonly<Service>,
  { task, open }: Model,
  exposedPort = 0,
): Record<'routed' | 'published' | 'others', number[]> {
  const isOpen = (port: number | undefined): boolean => port !== undefined && (open?.includes(port) ?? true);
  // An update may move a route to another port, so each route has its port before and after.
  const routes = routedTargets(view, service)
    .map((target) => ({ before: routedPortOf(view, target, task), after: target.port ?? exposedPort }))
    .filter(({ before }) => isOpen(before));
  const routed = routes.flatMap(({ after }) => after || []);
  const { spec, previousSpec = spec } = service;
  const [now, earlier] = [publishedTargetsOf(spec), publishedTargetsOf(previousSpec)];
  // An update may also move a published port to another port of the program.
  const left =
    task.revisionId === service.revisionId
      ? []
      : earlier.filter((port) => !now.includes(port) && isOpen(port));
  const moved = left.length === 0 ? [] : now.filter((port) => !earlier.includes(port));
  const published = [...now.filter(isOpen), ...moved];
  const known = new Set([
    ...routed,
    ...published,
    ...routes.map(({ before }) => before),
    ...(moved.length > 0 ? left : []),
  ]);
  // For a task on the host's network, nodes up to 0.8.0 list the ports of the whole machine.
  const others = task.networks.length === 0 ? [] : (open ?? []);
  return {
    routed: [...new Set(routed)],
    published: [...new Set(published)],
    others: [...new Set(others.filter((port) => port < chosenPortMin && !known.has(port)))],
  };
}

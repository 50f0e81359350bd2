/**
 * Reserves the old version's ports and host names until an update has ended, so that a rollback can reclaim them.
 * Services of one stack may still hand them over to each other. Pure.
 */
import { claimsOf, declarationOf, routeClaimsAfter } from '#libs/gateway';
import {
  EnxameError,
  stackLabel,
  type Change,
  type ClusterView,
  type Objections,
  type PortConfig,
  type RuleInput,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { heldSpecOf, isHeldAgain } from '#libs/orchestrator';
import { reservationsIn, withheldSitesOf } from '../../../releases/deployments/deployment-table.js';
import { claimTime, readingOf, routeClaimChanges } from '../../../traffic/gateway/cluster-routes.js';

const portsOf = (specs: readonly ServiceSpec[]): PortConfig[] =>
  specs.flatMap(({ EndpointSpec }) => EndpointSpec?.Ports ?? []).filter(({ PublishedPort }) => PublishedPort);

export function* heldClaimRule({ view, spec, before }: RuleInput): Objections {
  if (portsOf([spec]).length + routesOf(view, spec).length === 0) return;
  for (const other of view.services.all()) {
    const held = heldSpecOf(other);
    if (held === undefined || other.id === before?.id || isSameStack(spec, other.spec)) continue;
    // If both services reserve the same port or route, either may take it back. A service that had released it in
    // between gives way to the other.
    const comesSecond = before !== undefined && isHeldAgain(before) && !isHeldAgain(other);
    const own = [before?.spec ?? [], (before && !comesSecond && heldSpecOf(before)) || []].flat();
    const ports = portsOf([spec]).filter((one) => !portsOf(own).some((two) => collide(one, two)));
    const ownRoutes = new Set(own.flatMap((each) => routesOf(view, each)));
    const routes = new Set(routesOf(view, spec).filter((claim) => !ownRoutes.has(claim)));
    const refusal = (what: string) =>
      new EnxameError(
        'conflict',
        `${what} is reserved by service ${held.Name} until its update has ended, because a rollback would need it. See "enxame rollout status ${held.Name}"`,
      );
    const port = ports.find((one) => held.EndpointSpec?.Ports?.some((two) => collide(one, two)));
    if (port !== undefined) yield refusal(`port ${port.PublishedPort}`);
    // If the other service still has the route, the gateway's own conflict rules apply.
    const kept = new Set(routesOf(view, other.spec));
    if (routesOf(view, held).some((claim) => routes.has(claim) && !kept.has(claim)))
      yield refusal('a host name or route of this service');
  }
}

/**
 * Reserves a stack's ports and routes until its deployment has ended. That outlasts the rollouts, because a port may be
 * moving between services, or be needed again by an undo.
 */
export function* deploymentClaimRule({ view, spec, before }: RuleInput): Objections {
  const all = reservationsIn(view);
  const own = all.find(({ stack }) => stack === spec.Labels?.[stackLabel]);
  const granted = [before?.spec ?? [], (before && heldSpecOf(before)) ?? [], own?.specs ?? []].flat();
  for (const { stack, specs } of all.filter((each) => each !== own)) {
    // What a service has at present follows the usual rules for conflicts.
    const exempt = [...granted, ...specs.flatMap(({ Name }) => view.serviceByName(Name)?.spec ?? [])];
    const isReserved = (has: (among: readonly ServiceSpec[]) => boolean): boolean =>
      has(specs) && !has(exempt);
    const port = portsOf([spec]).find((one) =>
      isReserved((among) => portsOf(among).some((two) => collide(one, two))),
    );
    const takesRoute = routesOf(view, spec).some((claim) =>
      isReserved((among) => among.some((each) => routesOf(view, each).includes(claim))),
    );
    if (port !== undefined || takesRoute)
      yield new EnxameError(
        'conflict',
        `${port ? `port ${port.PublishedPort}` : 'a host name or route of this service'} is reserved by stack ${stack} until its deployment has ended. See "enxame stack status ${stack}"`,
      );
  }
}

/**
 * Records when the routes that `spec` adds were claimed. Routes that were reserved for a rollback keep their original
 * time, unless another service of the stack has taken one over.
 */
export function claimChanges(
  view: ClusterView,
  service: Readonly<Service>,
  spec: ServiceSpec,
  nowMs: number,
): Change[] {
  const held = heldSpecOf(service);
  const [own, earlier] = [service.spec, held].map((each) => new Set(each && routesOf(view, each)));
  const added = held === undefined ? [] : routesOf(view, spec).filter((claim) => !own!.has(claim));
  const isTaken = (other: Readonly<Service>): boolean =>
    other.id !== service.id &&
    isSameStack(spec, other.spec) &&
    routesOf(view, other.spec).some((claim) => added.includes(claim));
  const regains =
    added.length > 0 &&
    added.every((claim) => earlier!.has(claim)) &&
    ![...view.services.all()].some(isTaken);
  return routeClaimChanges(view, regains ? { ...service, spec } : service, spec, nowMs);
}

/**
 * Returns why a deployment would not get one of the routes that it adds. A new claim ranks behind that of a service
 * outside the stack, even one that is still waiting for the route, so that service would keep or get it.
 */
export function whyRouteIsTaken(
  view: ClusterView,
  spec: ServiceSpec,
  { isRecreated }: { isRecreated: boolean },
): string | undefined {
  const live = isRecreated ? undefined : view.serviceByName(spec.Name);
  const own = [live?.spec, live && heldSpecOf(live)].flatMap((each) => (each ? routesOf(view, each) : []));
  // A conflict between Traefik's routers fails no deployment, unless the stack would lose a route by it.
  const Labels = Object.fromEntries(
    Object.entries(spec.Labels ?? {}).filter(([name]) => !/^traefik\./i.test(name)),
  );
  const plain = routesOf(view, { ...spec, Labels });
  const isOfStack = (claim: string): boolean =>
    [...view.services.all()].some(
      (each) => isSameStack(spec, each.spec) && routesOf(view, each.spec).includes(claim),
    );
  const added = routesOf(view, spec).filter(
    (claim) => !own.includes(claim) && (plain.includes(claim) || isOfStack(claim)),
  );
  const rival = [...(added.length > 0 ? view.services.all() : [])].find(
    (other) =>
      other.spec.Name !== spec.Name &&
      !isSameStack(spec, other.spec) &&
      routesOf(view, other.spec).some((claim) => added.includes(claim)) &&
      withheldSitesOf(view, other).length === 0,
  );
  return (
    rival &&
    `one of its routes is already used by service ${rival.spec.Name}, or would go to it. Remove the route there first. See "enxame routes"`
  );
}

export function routesOf(view: ClusterView, spec: ServiceSpec): string[] {
  return claimsOf(declarationOf(spec, readingOf(view)));
}

function isSameStack({ Labels: one }: ServiceSpec, { Labels: other }: ServiceSpec): boolean {
  return one?.[stackLabel] !== undefined && one[stackLabel] === other?.[stackLabel];
}

/** Two services may publish one port in host mode: the scheduler keeps them on different nodes. */
function collide(one: PortConfig, other: PortConfig): boolean {
  return (
    one.PublishedPort === other.PublishedPort &&
    (one.Protocol || 'tcp') === (other.Protocol || 'tcp') &&
    (one.PublishMode !== 'host' || other.PublishMode !== 'host')
  );
}

/** A new service's claims date from its creation, unless the clock is behind the stored ones. */
export function firstClaimChanges(
  view: ClusterView,
  id: ServiceId,
  spec: ServiceSpec,
  nowMs: number,
): Change[] {
  const atMs = claimTime(view, nowMs);
  if (atMs === nowMs) return [];
  const bare = { id, createdAtMs: nowMs, spec: { Name: spec.Name, TaskTemplate: {} } };
  const routeClaims = routeClaimsAfter(bare, spec, readingOf(view), atMs);
  return routeClaims ? [{ op: 'patch', table: 'services', id, fields: { routeClaims } }] : [];
}

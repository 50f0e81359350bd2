/**
 * A service's entrances are the ways in which a gateway reaches it: each route, and each port used for forward auth.
 * Pure.
 */
import { targetFor, type ForwardAuth, type GatewayEndpoint } from '#libs/gateway';
import { memoized, type ServiceId } from '#libs/model';
import type { GatewayAssignment } from './assignment.js';

export interface Entrance {
  /** Undefined if the task has no port for the route. */
  portOf(endpoint: GatewayEndpoint): number | undefined;
  /** The route holds requests while its service sleeps. */
  wakes: boolean;
}

const none: ReadonlyMap<string, Entrance> = new Map();

function portOf({ address }: ForwardAuth): number {
  const { port, protocol } = new URL(address);
  return Number(port) || (protocol === 'https:' ? 443 : 80);
}

/** The name contains a space, so that it cannot collide with a route's name. */
export function authEntrance(auth: ForwardAuth): string {
  return `auth ${portOf(auth)}`;
}

const entrancesByService = memoized(({ routes }: GatewayAssignment) => {
  const all = new Map<ServiceId, Map<string, Entrance>>();
  const add = (serviceId: ServiceId, name: string, entrance: Entrance): void =>
    void all.set(serviceId, (all.get(serviceId) ?? new Map()).set(name, entrance));
  for (const { name, target, middlewares } of routes.flatMap((item) => item.routes)) {
    if (target)
      add(target.serviceId, name, {
        portOf: (endpoint) => targetFor(target, endpoint).port ?? endpoint.exposedPort,
        wakes: Boolean(target.holds),
      });
    for (const auth of middlewares)
      if (auth.kind === 'forward-auth' && auth.serviceId !== undefined)
        add(auth.serviceId, authEntrance(auth), { portOf: () => portOf(auth), wakes: false });
  }
  return all;
});

/** By name. A route's entrance has the route's name. */
export function entrancesOf(
  assignment: GatewayAssignment | undefined,
  serviceId: ServiceId,
): ReadonlyMap<string, Entrance> {
  return (assignment && entrancesByService(assignment).get(serviceId)) ?? none;
}

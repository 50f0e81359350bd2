/** Builds the route table for a view of the store. */
import { routeClaimsAfter, RouteTable, traefikSetup, widestSetup, type Reading } from '#libs/gateway';
import {
  memoized,
  type Change,
  type ClusterView,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { gatewaySettings, traefikConfig, type KeptTraefik, type Settings } from './gateway-settings.js';

export type Routes = Omit<RouteTable, 'set' | 'settle' | 'secretsChanged'>;

const readings = memoized(({ readsTraefikLabels }: Settings) =>
  memoized((config: KeptTraefik): Reading => ({ readsTraefikLabels, traefik: traefikSetup(config) })),
);

/** Returns the same object until a setting changes. */
export function readingOf(view: ClusterView): Reading {
  return readings(gatewaySettings(view))(traefikConfig(view));
}

/** Includes the routes that only a later change of the gateway's settings would turn on. */
export const widestReading: Reading = { readsTraefikLabels: true, traefik: widestSetup };

/** Returns the services whose routes may have changed. */
export function settle(table: RouteTable, view: ClusterView): Set<ServiceId> {
  return table.settle((name, id = '') => {
    const secret = view.secrets.get(id) ?? view.secretByName(name);
    return secret && Buffer.from(secret.spec.Data ?? '', 'base64').toString();
  });
}

export function newRouteTable(view: ClusterView): RouteTable {
  const table = new RouteTable(readingOf(view));
  for (const service of view.services.all()) table.set(service.id, service);
  settle(table, view);
  return table;
}

const lastFor = memoized((reading: Reading): { table: RouteTable; services?: object; secrets?: object } => ({
  table: new RouteTable(reading),
}));

/**
 * Returns the routes for this view. All calls with the same `reading` update and return one shared table, so do not
 * keep it across an `await`. A call costs one comparison per service, plus real work only for the services that
 * changed.
 */
export function routesIn(view: ClusterView, reading = readingOf(view)): Routes {
  const { services, secrets } = view;
  const last = lastFor(reading);
  const { table } = last;
  if (last.secrets !== secrets) table.secretsChanged();
  else if (last.services === services) return table;
  for (const service of services.all()) table.set(service.id, service);
  if (table.serviceCount > services.size)
    for (const id of table.serviceIds()) if (services.get(id) === undefined) table.set(id, undefined);
  settle(table, view);
  last.services = services;
  last.secrets = secrets;
  return table;
}

/**
 * Returns the changes to a service's route claims. Add them to the transaction that replaces its spec, after that
 * change.
 */
export function routeClaimChanges(
  view: ClusterView,
  service: Readonly<Service>,
  spec: ServiceSpec,
  nowMs: number,
): Change[] {
  const claimsAt = (atMs: number) => routeClaimsAfter(service, spec, readingOf(view), atMs);
  // `claimTime` looks at every service, so ask for it only if the claims change.
  if (isDeepStrictEqual(claimsAt(nowMs), service.routeClaims)) return [];
  return [
    {
      op: 'patch',
      table: 'services',
      id: service.id,
      fields: { routeClaims: claimsAt(claimTime(view, nowMs)) },
    },
  ];
}

/** A time after all stored claims. With a clock that is behind, a new claim would otherwise win over the one that serves. */
export function claimTime(view: ClusterView, nowMs: number): number {
  let atMs = nowMs;
  for (const { createdAtMs, routeClaims } of view.services.all())
    atMs = Math.max(
      atMs,
      (routeClaims ? Math.max(createdAtMs, ...Object.values(routeClaims)) : createdAtMs) + 1,
    );
  return atMs;
}

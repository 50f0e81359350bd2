/** The route table of a view of the store. */
import { routeClaimsAfter, RouteTable } from '#libs/gateway';
import type { Change, ClusterView, Service, ServiceSpec, TableView } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { gatewaySettings } from './gateway-settings.js';

export function newRouteTable(view: ClusterView): RouteTable {
  const table = new RouteTable(gatewaySettings(view));
  for (const service of view.services.all()) table.set(service.id, service);
  table.settle();
  return table;
}

let last: { services: TableView<Service>; table: RouteTable } | undefined;

/**
 * The result depends only on the view, but it is one table that each call brings up to date, so do not keep it across an
 * `await`. A call costs one comparison per service, and real work only for those that changed.
 */
export function routesIn(view: ClusterView): Omit<RouteTable, 'set' | 'settle'> {
  const { services } = view;
  if (last?.table.readsTraefikLabels !== gatewaySettings(view).readsTraefikLabels)
    last = { services, table: newRouteTable(view) };
  const { table } = last;
  if (last.services === services) return table;
  for (const service of services.all()) table.set(service.id, service);
  if (table.serviceCount > services.size)
    for (const id of table.serviceIds()) if (services.get(id) === undefined) table.set(id, undefined);
  table.settle();
  last.services = services;
  return table;
}

/** Goes into the transaction that replaces the service's spec, after that change. */
export function routeClaimChanges(
  view: ClusterView,
  service: Readonly<Service>,
  spec: ServiceSpec,
  nowMs: number,
): Change[] {
  const routeClaims = routeClaimsAfter(service, spec, { ...gatewaySettings(view), nowMs });
  if (isDeepStrictEqual(routeClaims, service.routeClaims)) return [];
  return [{ op: 'patch', table: 'services', id: service.id, fields: { routeClaims } }];
}

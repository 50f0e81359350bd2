/**
 * The assignment items that the leader sends to gateways. The route table is updated incrementally with each store
 * change.
 */
import { RouteTable, type EndpointsItem, type GatewayItem, type RoutesItem } from '#libs/gateway';
import { settingsOf, type AppliedChange, type ClusterView, type ServiceId } from '#libs/model';
import { heldServices, promotions, volumeLocks, volumeMoves } from '#libs/orchestrator';
import { isServing, mayBalanceTo } from '../../cluster/sessions/assignment-items.js';
import type { ItemKind } from '../../cluster/sessions/index.js';
import {
  deployments,
  withheldSitesOf,
  type Deployment,
} from '../../releases/deployments/deployment-table.js';
import { newRouteTable, readingOf, settle } from './cluster-routes.js';
import { gatewayEndpoints } from './gateway-endpoints.js';
import { gatewayAudience } from './gateway-nodes.js';
import { gatewaySettings, settingsId, settingsTable, traefikTable } from './gateway-settings.js';
import { isBeingReplaced, oldTaskGraceMs } from './replacement.js';
import { withoutSites } from './withheld-routes.js';
import { dashboardEndpoints, dashboardId, dashboardRoutes, hasLogin, withLoginKey } from './login-routes.js';
import { loginProviders, providerOf } from '../../access/logins/login-tables.js';

const servicesPerPart = 100;
/** The tables that can turn the gateways on and off. */
const switchingTables: readonly string[] = [settingsTable.name, loginProviders.name];
/** The tables that decide whether a waiting task will start soon. */
const holdingTables: readonly string[] = [volumeLocks, volumeMoves, promotions, heldServices].map(
  ({ name }) => name,
);

/**
 * The order of the returned kinds matters. The dispatcher calls each in turn, and the first one keeps the route table
 * up to date for the others.
 */
export function gatewayItemKinds(): ItemKind[] {
  let table: RouteTable;
  /** The services whose routes the latest change may have affected. */
  let affected: Iterable<ServiceId> = [];

  /** Routed services that have no endpoints. Any change of their tasks may begin or end a replacement. */
  const unserved = new Set<string>();
  /** Services with sites that a deployment withholds. */
  const withholding = new Set<string>();

  function follow(change: AppliedChange, view: ClusterView): Iterable<ServiceId> {
    if (change.table === 'services') {
      table.set(change.id, change.after);
      const changed = settle(table, view);
      // A rollback ends a split without changing a route.
      return change.before?.revisionId === change.after?.revisionId
        ? changed
        : changed.add(change.id as ServiceId);
    }
    if (change.table === 'secrets') {
      table.secretsChanged();
      return settle(table, view);
    }
    if (change.table !== settingsTable.name && change.table !== traefikTable.name) return [];
    const before = table.serviceIds();
    if (table.reading !== readingOf(view)) table = newRouteTable(view);
    return [...before, ...table.serviceIds()];
  }

  const settings: ItemKind = {
    kind: 'gateway/settings',
    ...gatewayAudience,
    // A new leader pauses between the IDs that this yields, so yield regularly to build the table in parts.
    *ids(view) {
      table = new RouteTable(readingOf(view));
      unserved.clear();
      for (const service of view.services.all()) {
        table.set(service.id, service);
        settle(table, view);
        if (table.serviceCount % servicesPerPart === 0) yield settingsId;
      }
      yield settingsId;
    },
    build(view): GatewayItem | undefined {
      const { isEnabled, trustedPeers, expectsProxyProtocol, writesAccessLog } = gatewaySettings(view);
      if (!isEnabled || !(table.hasRoutes || providerOf(view))) return undefined;
      return {
        kind: 'gateway/settings',
        id: settingsId,
        trustedPeers,
        expectsProxyProtocol,
        writesAccessLog,
        nodeAddresses: Array.from(view.nodes.all(), ({ status }) => status.address)
          .filter(Boolean)
          .sort(),
      };
    },
    onChange(change, view, rebuild) {
      const hadRoutes = table.hasRoutes;
      affected = follow(change, view);
      const hasMoved =
        change.table === 'nodes' && change.before?.status.address !== change.after?.status.address;
      if (switchingTables.includes(change.table) || hasMoved || hadRoutes !== table.hasRoutes)
        rebuild(settingsId);
    },
  };

  const routes: ItemKind = {
    kind: 'gateway/routes',
    ...gatewayAudience,
    ids: () => [dashboardId, ...Array.from(table.all(), ({ service }) => service.id)],
    build(view, id): RoutesItem | undefined {
      if (id === dashboardId) return dashboardRoutes(view);
      const resolved = table.get(id);
      withholding.delete(id);
      if (!resolved?.routes.length || !gatewaySettings(view).isEnabled) return undefined;
      const service = view.services.get(id);
      const withheld = service ? withheldSitesOf(view, service) : [];
      if (withheld.length > 0) withholding.add(id);
      return {
        kind: 'gateway/routes',
        id: resolved.service.id,
        name: resolved.service.name,
        routes: withLoginKey(view, withoutSites(resolved.routes, withheld)),
      };
    },
    onChange({ table: name, id, after }, _view, rebuild) {
      for (const each of affected) rebuild(each);
      if (name === 'clusters' || name === loginProviders.name) rebuild(dashboardId);
      if (name === loginProviders.name)
        for (const each of table.all()) if (each.routes.some(hasLogin)) rebuild(each.service.id);
      if (name === 'services' && withholding.has(id)) rebuild(id);
      if (name !== deployments.name) return;
      const { steps = [] } = (after as Deployment | undefined) ?? {};
      const marked = steps.flatMap(({ objectId, withheldSites }) => (withheldSites && objectId) || []);
      for (const each of [...withholding, ...marked]) rebuild(each);
    },
  };

  const endpoints: ItemKind = {
    kind: 'gateway/endpoints',
    ...gatewayAudience,
    ids: () => [dashboardId, ...table.serviceIds().filter((id) => table.isReached(id))],
    build(view, id, kept): EndpointsItem | undefined {
      if (id === dashboardId) return dashboardEndpoints(view);
      const service = view.services.get(id);
      unserved.delete(id);
      if (service === undefined || !table.isReached(id) || !gatewaySettings(view).isEnabled) return undefined;
      const { spec } = service;
      const all = gatewayEndpoints(view, service.id, kept);
      const { traffic } = service;
      if (all.length === 0) unserved.add(id);
      const graceMs = all.length === 0 ? oldTaskGraceMs(view, service.id) : undefined;
      return {
        kind: 'gateway/endpoints',
        id: service.id,
        name: spec.Name,
        endpoints: all,
        ...(traffic && { traffic }),
        ...(settingsOf(spec).balance.mode === 'local' && { prefersLocal: true }),
        ...(all.length === 0 && isBeingReplaced(view, service.id) && { isBeingReplaced: true }),
        ...(graceMs !== undefined && { oldTaskGraceMs: graceMs }),
      };
    },
    reaches: (item) => (item.id === dashboardId ? [] : [item.id as ServiceId]),
    onChange({ table: name, id, before, after }, view, rebuild) {
      for (const each of affected) rebuild(each);
      if (name === loginProviders.name || (name === 'nodes' && providerOf(view))) rebuild(dashboardId);
      if (!table.hasRoutes) return;
      const ofService = (serviceId: string): void => void (table.isReached(serviceId) && rebuild(serviceId));
      if (name === 'services') ofService(id);
      if (
        name === 'tasks' &&
        (isServing(before) || isServing(after) || unserved.has((after ?? before)!.serviceId))
      )
        ofService((after ?? before)!.serviceId);
      if (holdingTables.includes(name)) unserved.forEach(ofService);
      if (
        name === 'nodes' &&
        (mayBalanceTo(before) !== mayBalanceTo(after) || before?.status.address !== after?.status.address)
      )
        for (const task of view.tasksOfNode(id)) ofService(task.serviceId);
    },
  };

  return [settings, routes, endpoints];
}

/** What the gateways need for logins: the dashboard's route to the managers, and the key for sites with a login. Pure. */
import { longTimeoutMs, type EndpointsItem, type Route, type RoutesItem } from '#libs/gateway';
import { publicApiPort, type ClusterView, type RevisionId, type ServiceId, type TaskId } from '#libs/model';
import { managerName, providerOf } from '../../access/logins/login-tables.js';

/** The managers stand in for the tasks of a service with this ID. */
export const dashboardId = 'dashboard' as ServiceId;
const name = 'enxame-dashboard';
/** Above every priority of Traefik's, so that no service gets any path of the host name. */
const priority = 2 ** 65;

export function dashboardRoutes(view: ClusterView): RoutesItem | undefined {
  const host = providerOf(view)?.host;
  if (host === undefined) return undefined;
  const route: Route = {
    name: `${name}@internal`,
    rules: [{ text: host, match: { kind: 'host', name: host }, priority }],
    schemes: ['http', 'https'],
    certificateNames: [host],
    middlewares: [{ kind: 'redirect-scheme', scheme: 'https', isPermanent: true }],
    target: {
      serviceId: dashboardId,
      port: publicApiPort,
      protocol: 'https',
      verifies: { name: managerName, caPem: view.cluster!.rootCa.certificatePem },
      timeoutMs: longTimeoutMs,
    },
  };
  return { kind: 'gateway/routes', id: dashboardId, name, routes: [route] };
}

export function dashboardEndpoints(view: ClusterView): EndpointsItem | undefined {
  if (providerOf(view) === undefined) return undefined;
  const endpoints = view
    .managers()
    .filter(({ status }) => status.state !== 'down')
    .map(({ id, status }) => ({
      taskId: id as string as TaskId,
      revisionId: 'manager' as RevisionId,
      nodeId: id,
      address: status.address,
      isOnHost: true as const,
    }));
  return {
    kind: 'gateway/endpoints',
    id: dashboardId,
    name,
    endpoints: endpoints.sort((a, b) => (a.taskId < b.taskId ? -1 : 1)),
  };
}

export const hasLogin = ({ middlewares }: Route): boolean => middlewares.some(({ kind }) => kind === 'login');

export function withLoginKey(view: ClusterView, routes: Route[]): Route[] {
  const provider = providerOf(view);
  if (provider === undefined || !routes.some(hasLogin)) return routes;
  const issuer = { host: provider.host, publicKey: provider.publicKey };
  return routes.map((route) => ({
    ...route,
    middlewares: route.middlewares.map((each) => (each.kind === 'login' ? { ...each, issuer } : each)),
  }));
}

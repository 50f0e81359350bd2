/** Names of files, backends and servers. Backend and server names can be parsed back, so a log line needs no lookup. */
import type { RevisionId, ServiceId, TaskId } from '#libs/model';
import type { GatewayEndpoint, Route } from '../contract.js';

/** Relative to HAProxy's working directory. The agent listens on `askSocket` and `logSocket`. */
export const gatewayFiles = {
  config: 'haproxy.cfg',
  lua: 'ask.lua',
  apiSocket: 'api.sock',
  askSocket: 'ask.sock',
  logSocket: 'log.sock',
} as const;

export const mapFiles = {
  /** Host, scheme and path to backend: see `route-map.ts`. */
  routes: 'routes.map',
  sites: 'sites.map',
  /** `redirects` lists the backends that redirect to HTTPS, and `holds` lists those that hold requests. */
  redirects: 'redirects.map',
  holds: 'holds.map',
  /** Backends that hold every new request, even while they have servers. */
  paused: 'paused.map',
  /**
   * While traffic is split, `splits` has the new revision's share of the buckets and its number of tasks, and `picks`
   * has its servers by index, and the rollout's key.
   */
  splits: 'splits.map',
  picks: 'picks.map',
  /** Backends whose tasks get the path as the client sent it. */
  originals: 'originals.map',
  /** Has the key `shutting-down` while the machine shuts down. */
  node: 'node.map',
  nodeAddresses: 'node-addresses.map',
  certified: 'certified.map',
  challenged: 'challenged.map',
} as const;

export const notFoundBackend = 'none';
/** Marks the backend and the servers of the new revision while traffic is split. */
export const newSide = '.new';
/** Marks the backend that takes a route's `Upgrade` requests to tasks with TLS. */
export const upgradeSide = '.upgrade';
export const healthBackend = 'health';
/** For a load balancer in front of the gateways. */
export const healthPath = '/.well-known/enxame/health';

/** `route.SERVICE_ID.web:swarm`. Route names are unique, and contain only letters, digits, `-`, `_` and one `@`. */
export function backendName({ name, target, isClosed }: Route): string {
  return isClosed ? notFoundBackend : `route.${target?.serviceId ?? ''}.${name.replace('@', ':')}`;
}

/** Undefined for the gateway's own backends. */
export function routeOfBackend(backend: string): { route: string; serviceId?: ServiceId } | undefined {
  const [prefix, serviceId, name] = backend.split('.');
  if (prefix !== 'route' || name === undefined) return undefined;
  return { route: name.replace(':', '@'), ...(serviceId ? { serviceId: serviceId as ServiceId } : {}) };
}

export function serverName({ taskId, revisionId }: GatewayEndpoint): string {
  return `${taskId}.${revisionId}`;
}

/** Undefined for the gateway's own servers. */
export function taskOfServer(server: string): { taskId: TaskId; revisionId: RevisionId } | undefined {
  const [taskId, revisionId] = server.split('.');
  return revisionId ? { taskId: taskId as TaskId, revisionId: revisionId as RevisionId } : undefined;
}

/** The scheduling priority that marks an event stream. `show sess` shows a request's priority, but not its headers. */
export const eventStreamNice = 1;

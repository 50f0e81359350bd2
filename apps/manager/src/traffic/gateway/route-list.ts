/** Builds the output of `enxame routes`. Pure. */
import {
  hasTraefikLabels,
  isOwnRoute,
  targetFor,
  type RouteStatus,
  type ServiceRoutes,
  type Target,
} from '#libs/gateway';
import { memoized, serviceLabels, type ClusterView, type Service } from '#libs/model';
import { isServing } from '../../cluster/sessions/assignment-items.js';
import { certificateStatus } from '../certificates/certificate-status.js';
import { routesIn } from './cluster-routes.js';
import { gatewayEndpoints } from './gateway-endpoints.js';
import { gatewayNodeLabel, gatewayNodes } from './gateway-nodes.js';
import { withheldSitesOf } from '../../releases/deployments/deployment-table.js';
import { gatewaySettings } from './gateway-settings.js';
import type { GatewayProblemDto, RouteCertificateDto, RouteDto } from './gateway.dto.js';

export function presentRoutes(view: ClusterView, services: readonly Readonly<Service>[]): RouteDto[] {
  const table = routesIn(view);
  return services
    .flatMap(({ id }) => table.get(id) ?? [])
    .sort((a, b) => a.service.name.localeCompare(b.service.name, 'en', { numeric: true }))
    .flatMap((resolved) => resolved.statuses.map((status) => presentRoute(view, resolved, status)));
}

function presentRoute(view: ClusterView, { service, routes }: ServiceRoutes, status: RouteStatus): RouteDto {
  const { name, rule, hosts, schemes, target } = status;
  const isSecure = schemes.includes('https');
  const reach = target && status.state !== 'refused' ? reachOf(view, status, target) : undefined;
  // A Traefik router can name more hosts in `tls.domains`.
  const certified =
    (isOwnRoute(status) ? undefined : routes.find((route) => route.name === name)?.certificateNames) ?? hosts;
  const certificates = isSecure && status.state !== 'refused' ? certificatesOf(view, certified) : [];
  const state = reach?.tasks === 0 ? 'no-tasks' : 'active';
  const noGateway = whyNoGateway(view, status);
  return {
    name,
    rule,
    hosts,
    urls: (isOwnRoute(status) && hosts.length > 0 ? [rule] : hosts).map(
      (each) => `${isSecure ? 'https' : 'http'}://${each}`,
    ),
    service: service.name,
    serviceId: service.id,
    ...(service.stack !== undefined && { stack: service.stack }),
    state: status.state === 'open' ? state : status.state,
    tasks: reach?.tasks ?? 0,
    ...(noGateway && { noGateway }),
    certificates,
    errors: [
      status.error ?? reach?.error ?? [],
      certificates.flatMap(({ name, error }) =>
        error === undefined ? [] : `certificate for ${name}: ${error}`,
      ),
    ].flat(),
    warnings: [
      ...service.warnings,
      ...withheldSitesOf(view, view.services.get(service.id)!).map(
        (site) => `${site} stays with another service until a deployment has proven this one`,
      ),
    ],
  };
}

const gatewayPortOf = ({ schemes }: RouteStatus): number => (schemes.includes('https') ? 443 : 80);

/** During a move from Traefik, its service still publishes the port and serves its own routes. */
export function isLeftToTraefik(view: ClusterView, status: RouteStatus): boolean {
  if (isOwnRoute(status)) return false;
  return !gatewaySettings(view).isEnabled || view.servicesOfPort(`${gatewayPortOf(status)}/tcp`).length > 0;
}

function whyNoGateway(view: ClusterView, status: RouteStatus): RouteDto['noGateway'] {
  const port = gatewayPortOf(status);
  if (isLeftToTraefik(view, status)) return 'traefik';
  if (status.state !== 'open') return undefined;
  if (!gatewaySettings(view).isEnabled) return 'disabled';
  const reports = gatewayReports(view.nodes);
  if (reports.some((report) => report?.ports.includes(port))) return undefined;
  return reports.some((report) => report?.errors === undefined) ? 'starting' : 'down';
}

/** Cached, because every route needs it. */
const gatewayReports = memoized((nodes: ClusterView['nodes']) =>
  gatewayNodes({ nodes }).flatMap(({ status, description }) =>
    status.state === 'down' ? [] : [description.gateway],
  ),
);

function certificatesOf(view: ClusterView, names: readonly string[]): RouteCertificateDto[] {
  return names.map((name) => {
    const status = certificateStatus(view, name);
    if (status === undefined) return { name };
    const { expiresAtMs, ...rest } = status;
    return { name, expiresAt: new Date(expiresAtMs).toISOString(), ...rest };
  });
}

/** Returns how many tasks can serve the route, and why other running tasks cannot. */
function reachOf(view: ClusterView, status: RouteStatus, target: Target): { tasks: number; error?: string } {
  const { serviceId } = target;
  const endpoints = gatewayEndpoints(view, serviceId);
  const portless = endpoints.filter(
    (each) => (targetFor(target, each).port ?? each.exposedPort) === undefined,
  );
  const tasks = endpoints.length - portless.length;
  if (portless[0] !== undefined) {
    const exposed = view.tasks.get(portless[0].taskId)?.status.container?.exposedPorts ?? [];
    const label = isOwnRoute(status)
      ? serviceLabels.http.port.name
      : 'traefik.http.services.NAME.loadbalancer.server.port';
    const why =
      exposed.length === 0
        ? 'the tasks report no exposed port'
        : `the image exposes several ports (${exposed.join(', ')})`;
    return { tasks, error: `${why}. Set the label ${label}` };
  }
  const isUnreachable =
    tasks === 0 &&
    view.tasksOfService(serviceId).some((task) => isServing(task) && task.networks.length === 0);
  return isUnreachable
    ? {
        tasks,
        error:
          "the gateway cannot reach the tasks, because they are only on their nodes' local networks. Attach the service to an overlay network",
      }
    : { tasks };
}

/** Returns the problems that keep gateways from working. Nodes that report the same error share one entry. */
export function gatewayProblems(view: ClusterView): GatewayProblemDto[] {
  if (!gatewaySettings(view).isEnabled || !routesIn(view).hasRoutes) return [];
  const all = gatewayNodes(view);
  const up = all.filter(({ status }) => status.state !== 'down');
  if (all.length === 0)
    return [
      {
        message: `no node is a gateway: the node label ${gatewayNodeLabel} excludes them all`,
        nodes: [],
      },
    ];
  if (up.length === 0)
    return [
      { message: 'all gateway nodes are down', nodes: all.map(({ description }) => description.hostname) },
    ];
  const problems = new Map<string, GatewayProblemDto>();
  for (const { description } of up) {
    for (const message of description.gateway?.errors ?? []) {
      const problem: GatewayProblemDto = problems.get(message) ?? { message, nodes: [], servesHttps: true };
      problem.nodes.push(description.hostname);
      if (!description.gateway?.ports.includes(443)) delete problem.servesHttps;
      problems.set(message, problem);
    }
  }
  return [...problems.values()];
}

export function countIgnoredTraefikServices(
  view: ClusterView,
  services: readonly Readonly<Service>[],
): number {
  if (gatewaySettings(view).readsTraefikLabels) return 0;
  return services.filter(({ spec }) => hasTraefikLabels(spec.Labels ?? {})).length;
}

/** The warnings about a service's routes that the docker CLI prints after a create or an update. Pure. */
import { hasTraefikLabels, isOwnRoute } from '#libs/gateway';
import { serviceLabels, type ClusterView, type ServiceSpec } from '#libs/model';
import { routesIn } from './cluster-routes.js';
import { gatewaySettings, traefikConfig } from './gateway-settings.js';
import { sharedMiddlewares } from './traefik/kept-config.js';

export const gatewayPorts = [80, 443];

export function routeWarnings({ Name: name, Labels: labels = {} }: ServiceSpec, view: ClusterView): string[] {
  const { isEnabled, readsTraefikLabels } = gatewaySettings(view);
  const service = view.serviceByName(name);
  const publishers = gatewayPorts.flatMap((port) =>
    view.servicesOfPort(`${port}/tcp`).map((each) => ({ port, ...each })),
  );
  const published = publishers.filter(({ id }) => id === service?.id);
  const hasLabels =
    serviceLabels.http.sites.isSetOn({ Labels: labels }) || (readsTraefikLabels && hasTraefikLabels(labels));
  if (service === undefined || (!hasLabels && published.length === 0)) return [];
  const table = routesIn(view);
  const { routes = [], statuses = [] } = table.get(service.id) ?? {};
  const conflicts = isEnabled && table.hasRoutes ? (routes.length > 0 ? publishers : published) : [];
  return [
    ...statuses.flatMap((status) => {
      if (status.error === undefined) return [];
      return isOwnRoute(status) ? status.error : `router ${status.name} is not served: ${status.error}`;
    }),
    ...(table.factsOf(service.id)?.warnings ?? []),
    ...staleCopyWarnings(service.spec, view),
    ...conflicts.map(
      ({ port, spec }) =>
        `service ${spec.Name} publishes port ${port}, so the gateway cannot serve routes on that port`,
    ),
    ...(!isEnabled && routes.length > 0
      ? ['the gateway is disabled. Run "enxame gateway enable" to serve the routes']
      : []),
  ];
}

/**
 * Used only for plans, which see the whole stack. A single write cannot know whether a Traefik service is about to
 * follow.
 */
export function ignoredTraefikWarnings({ Labels: labels = {} }: ServiceSpec, view: ClusterView): string[] {
  if (gatewaySettings(view).readsTraefikLabels || !hasTraefikLabels(labels)) return [];
  const hasOwnProxy = gatewayPorts.some((port) => view.servicesOfPort(`${port}/tcp`).length > 0);
  if (hasOwnProxy || labels['traefik.enable'] === 'false') return [];
  return [
    'its Traefik labels are not switched on, so the gateway serves none of their routes. Run "enxame gateway enable --traefik-labels"',
  ];
}

function staleCopyWarnings(spec: ServiceSpec, view: ClusterView): string[] {
  const { service, options } = traefikConfig(view);
  if (
    service?.name !== spec.Name ||
    sharedMiddlewares(spec).every(([name, value]) => options[name] === value)
  )
    return [];
  return [
    `the cluster's copy of this service's middlewares is out of date. Before you remove the service, run "enxame gateway enable --traefik-service ${spec.Name}"`,
  ];
}

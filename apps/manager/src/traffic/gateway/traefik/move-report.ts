/** Reports what happens to each Traefik router once Traefik's own service is removed. Pure. */
import {
  declarationOf,
  hasTraefikLabels,
  isOwnRoute,
  RouteTable,
  traefikSetup,
  type TraefikConfig,
} from '#libs/gateway';
import type { Service } from '#libs/model';
import { catchAllRedirects } from './kept-config.js';
import type { TraefikRouterDto } from './traefik.dto.js';

const routerLabel = /^traefik\.(?:http|tcp|udp)\.routers\./i;

export function moveReport(
  services: readonly Pick<Service, 'id' | 'spec' | 'createdAtMs' | 'routeClaims'>[],
  config: TraefikConfig,
): { routers: TraefikRouterDto[]; warnings: string[] } {
  const reading = { readsTraefikLabels: true, traefik: traefikSetup(config) };
  const traefik = services.find(({ spec }) => spec.Name === config.service?.name);
  const table = new RouteTable(reading);
  for (const service of services) if (service !== traefik) table.set(service.id, service);
  table.settle();
  const routers = [...table.all()].flatMap(({ service, statuses, routes }) =>
    statuses
      .filter((status) => !isOwnRoute(status))
      .map(({ name, rule, schemes, error }): TraefikRouterDto => {
        const redirects = routes
          .find((route) => route.name === name)
          ?.middlewares.some((each) => each.kind === 'redirect-scheme' && each.scheme === 'https');
        const served = schemes.filter((scheme) => error === undefined && (scheme === 'https' || !redirects));
        return { name, rule, service: service.name, schemes: served, error };
      }),
  );
  if (traefik) {
    const own = declarationOf(traefik.spec, reading).routes;
    const kept = catchAllRedirects(config, own).map(({ router }) => router);
    for (const { name, rules } of own)
      routers.push({
        name,
        rule: rules[0]?.text ?? '',
        service: traefik.spec.Name,
        schemes: [],
        error: kept.includes(name) ? undefined : "it is defined in the labels of Traefik's own service",
      });
  }
  const warnings = services.flatMap(({ id, spec }) => {
    const onContainers = spec.TaskTemplate.ContainerSpec?.Labels ?? {};
    // A service that has routes may have further ones on its containers.
    const isMisplaced =
      (!table.get(id) && id !== traefik?.id && hasTraefikLabels(onContainers)) ||
      Object.keys(onContainers).some(
        (label) => routerLabel.test(label) && spec.Labels?.[label] === undefined,
      );
    const hasOwnStreams =
      id === traefik?.id &&
      Object.keys(spec.Labels ?? {}).some((label) => /^traefik\.(?:tcp|udp)\.routers\./i.test(label));
    const isVersion1 =
      !table.get(id) &&
      Object.keys(spec.Labels ?? {}).some((label) => /^traefik\..*frontend\.rule$/.test(label));
    return [
      ...(isVersion1 ? ['the gateway does not read the labels of Traefik 1'] : []),
      ...(table.factsOf(id)?.warnings ?? []),
      ...(hasOwnStreams ? ['its TCP and UDP routers will not be served: publish those ports instead'] : []),
      ...(isMisplaced
        ? ['the gateway does not read the Traefik labels on its containers. Move them to deploy.labels']
        : []),
    ].map((warning) => `service ${spec.Name}: ${warning}`);
  });
  return {
    routers: routers.sort((a, b) => a.service.localeCompare(b.service, 'en', { numeric: true })),
    warnings: [...reading.traefik.warnings, ...warnings],
  };
}

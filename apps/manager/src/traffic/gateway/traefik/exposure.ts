/** Finds sites that the gateway would expose more widely than Traefik does. Pure. */
import { declarationOf, quoted, traefikSetup, type TraefikConfig } from '#libs/gateway';
import type { ServiceSpec } from '#libs/model';
import { publishesGatewayPort, traefikServices, type Risk } from './traefik-sources.js';

const nodeAdvice = 'To choose the nodes, give them the label enxame.gateway=true';

export function exposureRisks(specs: readonly ServiceSpec[], config: TraefikConfig): Risk[] {
  const others = specs.filter(({ Name }) => Name !== config.service?.name);
  const rivals = traefikServices(others)
    .filter(publishesGatewayPort)
    .map(
      ({ Name }) =>
        `service ${Name} also runs Traefik, but the cluster keeps the options of only one. The middlewares of its entry points would be lost, and its nodes would serve the other Traefik's sites. ${nodeAdvice}`,
    );
  return [...rivals, ...strayRouters(others, config)].map((message) => ({ message, isCertain: false }));
}

/**
 * Traefik ignores a router with unknown entry points, but the gateway also recognizes entry points by their
 * conventional names.
 */
function strayRouters(specs: readonly ServiceSpec[], config: TraefikConfig): string[] {
  const traefik = traefikSetup(config);
  const known = traefik.entryPoints.flatMap(({ name, address }) => (address ? name : []));
  if (known.length === 0) return [];
  return specs.flatMap((spec) =>
    declarationOf(spec, { readsTraefikLabels: true, traefik }).routes.flatMap(({ name, entryPoints }) =>
      entryPoints?.every((each) => !known.includes(each.toLowerCase()))
        ? `the gateway would serve router ${name} of service ${spec.Name}, which this Traefik ignores because it has no entry point ${entryPoints.map(quoted).join(' or ')}. Correct or remove the router`
        : [],
    ),
  );
}

export function exposureWarnings(traefik: ServiceSpec): string[] {
  const { Name, EndpointSpec, TaskTemplate } = traefik;
  const reach = 'by default the gateway listens on ports 80 and 443 of every node';
  if (!publishesGatewayPort(traefik))
    return [
      `service ${Name} publishes neither port 80 nor 443, but ${reach}. If visitors must come through a tunnel or another proxy, block these ports in your firewall`,
    ];
  const isOnSomeNodes =
    TaskTemplate.Placement?.Constraints?.length &&
    EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === 'host');
  return isOnSomeNodes ? [`service ${Name} has placement constraints, but ${reach}. ${nodeAdvice}`] : [];
}

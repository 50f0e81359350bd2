/** Problems of the HTTPS gateway and its routes. */
import type { ClusterFacts } from '../facts.js';
import {
  about,
  aboutService,
  advice,
  listed,
  partOf,
  problem,
  theCluster,
  type Identified,
} from './finding.js';

const namedNodesMax = 5;

export function gateway({ routes, nodes: all }: Pick<ClusterFacts, 'routes' | 'nodes'>): Identified[] {
  const ofGateways = (routes?.problems ?? []).map(({ message, nodes }) => {
    const where = nodes.length > namedNodesMax ? `${nodes.length} nodes` : listed(nodes);
    const isDown = all.some(({ name, state }) => name === nodes[0] && state === 'down');
    const found = {
      ...problem(`The gateway has a problem${where && ` on ${where}`}: ${message}`, 'enxame routes'),
      nodes,
      ...(isDown && { causeNode: nodes[0] }),
    };
    return about('gateway', theCluster, found, partOf(message));
  });
  const byService = new Map<string, Set<string>>();
  for (const { service, errors } of routes?.items ?? [])
    for (const error of errors) byService.set(service, (byService.get(service) ?? new Set()).add(error));
  const ofRoutes = Array.from(byService, ([service, [first, ...details]]) =>
    aboutService('route', service, {
      ...problem(`A route of service ${service} has a problem: ${first}`, `enxame routes ${service}`),
      ...(details.length > 0 && { details }),
    }),
  );
  return [...ofGateways, ...ofRoutes];
}

export function ignoredTraefikLabels({ routes, services }: ClusterFacts): Identified[] {
  const count = routes?.ignoredTraefikServices ?? 0;
  // Give no advice if a service publishes port 80 or 443. It may be Traefik, which reads the labels itself.
  const hasOwnProxy = services.some(({ ports }) =>
    ports?.some(({ PublishedPort }) => PublishedPort === 80 || PublishedPort === 443),
  );
  if (count === 0 || hasOwnProxy) return [];
  const found = advice(
    `The gateway ignores the Traefik labels of ${count === 1 ? 'one service' : `${count} services`}.`,
    'enxame gateway enable --traefik-labels   # to serve their routes',
  );
  return [about('traefik-labels', theCluster, found)];
}

/** Problems of the HTTPS gateway and its routes. */
import type { ClusterFacts } from '../facts.js';
import { listed, problem, type Found } from './finding.js';

const namedNodesMax = 5;

export function gateway({ routes }: ClusterFacts): Found[] {
  const ofGateways = (routes?.problems ?? []).map(({ message, nodes }) => {
    const where = nodes.length > namedNodesMax ? `${nodes.length} nodes` : listed(nodes);
    return {
      ...problem(`The gateway has a problem${where && ` on ${where}`}: ${message}`, 'enxame routes'),
      nodes,
    };
  });
  const byService = new Map<string, Set<string>>();
  for (const { service, errors } of routes?.items ?? [])
    for (const error of errors) byService.set(service, (byService.get(service) ?? new Set()).add(error));
  const ofRoutes = Array.from(byService, ([service, [first, ...details]]) => ({
    ...problem(`A route of service ${service} has a problem: ${first}`, `enxame routes ${service}`),
    ...(details.length > 0 && { details }),
    service,
  }));
  return [...ofGateways, ...ofRoutes];
}

/** Reads a stack's addresses, and the warnings about them. */
import type { ApiClient } from '#libs/api-client';
import { retryDuringOutage } from '../retry-outage.js';

export async function readStackRoutes(
  api: ApiClient,
  stack: string,
): Promise<{ urls: string[]; warnings: string[] }> {
  const { items, problems, hasHiddenProblems } = await retryDuringOutage(() => api.call('listRoutes', {}));
  const routes = items.filter((route) => route.stack === stack);
  const troubles = hasHiddenProblems
    ? ['the gateway has a problem. Ask an admin to run "enxame status"']
    : problems.map(
        ({ message, nodes }) =>
          `the gateway has a problem${nodes.length > 0 ? ` on ${nodes.join(', ')}` : ''}: ${message}`,
      );
  const served = routes.filter(({ state }) => state !== 'closed' && state !== 'refused');
  const urls = served.flatMap(({ urls, noGateway = 'traefik' }) => (noGateway === 'traefik' ? urls : []));
  return {
    urls: [...new Set(urls)],
    warnings: [
      ...routes.flatMap(({ service, errors }) => errors.map((error) => `route of ${service}: ${error}`)),
      ...(served.length > 0 ? troubles : []),
    ],
  };
}

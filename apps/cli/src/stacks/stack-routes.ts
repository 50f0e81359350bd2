/** Checks that the gateway serves a stack's routes. Running tasks alone do not make a site reachable. */
import type { ApiClient, Operations } from '#libs/api-client';
import { setTimeout as sleep } from 'node:timers/promises';
import { retryDuringOutage } from '../retry-outage.js';

type Route = Operations['listRoutes']['response']['items'][number];

/** A gateway starts with the cluster's first route, and takes a port a few seconds after it has become free. */
const gatewayWaitMs = { starting: 30_000, down: 6_000, disabled: 0, traefik: 0 };
/** A task without a health check counts as running before its program listens. */
const listenWaitMs = 120_000;
const pollMs = 500;

interface Options {
  /** Report the state of the moment. */
  isImpatient?: boolean;
  /** Called once for each service whose program is awaited. */
  waitsFor?(line: string): void;
}

export interface StackRoutes {
  urls: string[];
  warnings: string[];
  /** One line for each address that the cluster knows not to work, with the reason. */
  failures: string[];
}

export async function readStackRoutes(
  api: ApiClient,
  stack: string,
  { isImpatient, waitsFor }: Options = {},
): Promise<StackRoutes> {
  const startMs = performance.now();
  const announced = new Set<string>();
  const query = { checkPortsOf: stack };
  const waitMsOf = ({ noGateway, closedPort }: Route): number =>
    noGateway ? gatewayWaitMs[noGateway] : closedPort ? listenWaitMs : 0;
  for (;;) {
    const { items, problems, hasHiddenProblems } = await retryDuringOutage(() =>
      api.call('listRoutes', { query }),
    );
    const routes = items.filter((route) => route.stack === stack);
    const awaited = isImpatient
      ? []
      : routes.filter((route) => performance.now() - startMs < waitMsOf(route));
    for (const { service, closedPort } of awaited) {
      if (closedPort === undefined || announced.has(service)) continue;
      announced.add(service);
      waitsFor?.(`Waiting for ${service} to listen on port ${closedPort}`);
    }
    if (awaited.length > 0) {
      await sleep(pollMs);
      continue;
    }
    const troubles = hasHiddenProblems
      ? ['the gateway has a problem. Ask an admin to run "enxame status"']
      : problems.map(
          ({ message, nodes }) =>
            `the gateway has a problem${nodes.length > 0 ? ` on ${nodes.join(', ')}` : ''}: ${message}`,
        );
    const urls = routes.flatMap(({ urls, state }) => (state === 'closed' || state === 'refused' ? [] : urls));
    return {
      urls: [...new Set(urls)],
      warnings: [
        ...routes.flatMap(({ service, errors }) => errors.map((error) => `route of ${service}: ${error}`)),
        ...(urls.length > 0 ? troubles : []),
      ],
      failures: routes.flatMap((route) => {
        const reason = failureOf(route);
        return reason === undefined ? [] : `${route.urls.join(' ') || route.rule || route.name}: ${reason}`;
      }),
    };
  }
}

function failureOf({
  name,
  state,
  errors,
  certificates,
  noGateway,
  closedPort,
  service,
}: Route): string | undefined {
  if (noGateway === 'traefik') return undefined;
  if (noGateway === 'disabled') return 'the gateway is disabled. Run "enxame gateway enable"';
  if (noGateway !== undefined) return 'no node\'s gateway listens on its port. See "enxame status"';
  if (closedPort !== undefined)
    return `${service} does not listen on port ${closedPort}, or only on localhost. Correct the port, or give a slow program a health check`;
  // Traefik's labels may describe routers that only Traefik serves, such as that of its dashboard.
  if (state === 'active' || (state === 'refused' && !name.includes('@enxame'))) return undefined;
  // A route without tasks and without an error of its own belongs to a service that sleeps, or was stopped on purpose.
  return errors.length > certificates.filter(({ error }) => error).length ? errors[0] : undefined;
}

export function routeFailureText(stack: string, failures: readonly string[]): string {
  const lines = [...new Set(failures)].map((line) => `  ${line}`);
  return [`the services of ${stack} are deployed, but these addresses do not reach them:`, ...lines].join(
    '\n',
  );
}

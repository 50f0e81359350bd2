/** Asks the node of one of a route's tasks where that task listens. */
import { targetFor } from '#libs/gateway';
import { nodeHealth, type ClusterView, type ListeningPort, type NodeHealth, type Service } from '#libs/model';
import type { EngineClient } from '../../api/engine/engine-client.js';
import { routesIn } from './cluster-routes.js';
import { gatewayEndpoints } from './gateway-endpoints.js';
import type { RouteDto } from './gateway.dto.js';

const answerWaitMs = 3_000;

/** `port` is the one that the gateway connects to. Undefined if there is no task to ask, or no answer. */
export async function findListeners(
  client: Pick<EngineClient, 'call'>,
  view: ClusterView,
  service: Readonly<Service>,
  route: string,
): Promise<{ port: number; listeners: readonly ListeningPort[] } | undefined> {
  const statuses = routesIn(view).get(service.id)?.statuses ?? [];
  const target = (
    statuses.find(({ name }) => name === route) ?? (statuses.length === 1 ? statuses[0] : undefined)
  )?.target;
  const endpoint = gatewayEndpoints(view, service.id).find(
    ({ revisionId }) => revisionId === service.revisionId,
  );
  if (target === undefined || endpoint === undefined) return undefined;
  const port = targetFor(target, endpoint).port ?? endpoint.exposedPort;
  const container = view.tasks.get(endpoint.taskId)?.status.container;
  // A task on the host's network would list the ports of the whole machine.
  if (port === undefined || container === undefined || endpoint.isOnHost) return undefined;
  const answer = await client
    .call(
      endpoint.nodeId,
      'GET',
      `${nodeHealth}?listeners=${encodeURIComponent(container.id)}`,
      undefined,
      AbortSignal.timeout(answerWaitMs),
    )
    .catch(() => undefined);
  const listeners = (answer?.body as NodeHealth | undefined)?.listeners;
  return listeners && { port, listeners };
}

/** Adds `closedPort` if a task is known not to listen where the gateway connects. */
export async function withClosedPort(
  client: Pick<EngineClient, 'call'>,
  view: ClusterView,
  route: RouteDto,
): Promise<RouteDto> {
  const service = view.services.get(route.serviceId);
  const { target } =
    routesIn(view)
      .get(route.serviceId)
      ?.statuses.find(({ name }) => name === route.name) ?? {};
  // A Traefik router may lead to another service, whose ports this service's tasks say nothing about.
  if (service === undefined || route.state !== 'active' || target?.serviceId !== service.id) return route;
  const found = await findListeners(client, view, service, route.name);
  const isClosed = found?.listeners.every(({ port, isLoopback }) => isLoopback || port !== found.port);
  return isClosed ? { ...route, closedPort: found!.port } : route;
}

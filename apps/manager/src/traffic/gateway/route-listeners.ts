/** Asks the nodes where tasks listen. */
import {
  EnxameError,
  nodeHealth,
  reachablePorts,
  seenByClients,
  type ClusterView,
  type ListeningPort,
  type NodeHealth,
  type Service,
  type Task,
} from '#libs/model';
import { callNode } from '../../api/engine/ask-node.js';
import type { EngineClient } from '../../api/engine/engine-client.js';
import { routedPortOf, routedTargets } from '../entry-ports.js';
import { routesIn } from './cluster-routes.js';
import { gatewayEndpoints } from './gateway-endpoints.js';
import type { RouteDto } from './gateway.dto.js';

const answerWaitMs = 3_000;
const askedTasksMax = 8;

/** Undefined if the task's runtime hides its sockets. Rejects if the task's node does not answer. */
export async function askListeners(
  client: Pick<EngineClient, 'call'>,
  { id, nodeId, networks, status: { container } }: Readonly<Task>,
): Promise<ListeningPort[] | undefined> {
  if (nodeId === undefined || container === undefined) return [];
  const path = `${nodeHealth}?listeners=${encodeURIComponent(container.id)}&brief=1`;
  const { status, body } = await callNode(client, nodeId, path, answerWaitMs);
  if (status >= 400)
    throw new EnxameError('unavailable', `node ${nodeId} cannot list the ports of task ${id}`);
  const { listeners } = (body ?? {}) as Partial<NodeHealth>;
  return listeners && seenByClients(listeners, { networks });
}

/**
 * Returns the listeners of one of a route's tasks, and the port that the gateway connects to. It prefers a task that
 * has that port only on localhost, and then one that serves it, because the others may follow an elected replica.
 * Undefined if there is no task to ask, or if the answers leave it open.
 */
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
  if (target === undefined || !routedTargets(view, service).includes(target)) return undefined;
  const answers = await Promise.all(
    gatewayEndpoints(view, service.id)
      .filter(({ revisionId }) => revisionId === service.revisionId)
      .slice(0, askedTasksMax)
      .map(async ({ taskId }) => {
        const task = view.tasks.get(taskId)!;
        const port = routedPortOf(view, target, task);
        const listeners =
          port === undefined ? undefined : await askListeners(client, task).catch(() => undefined);
        return listeners && { port: port!, listeners };
      }),
  );
  const bound = answers.filter((each) => each?.listeners.some(({ port }) => port === each.port));
  const local = bound.find((each) => !reachablePorts(each!.listeners).includes(each!.port));
  return local ?? bound[0] ?? (answers.includes(undefined) ? undefined : answers[0]);
}

/** Adds `closedPort` if a task is known not to listen where the gateway connects. */
export async function withClosedPort(
  client: Pick<EngineClient, 'call'>,
  view: ClusterView,
  route: RouteDto,
): Promise<RouteDto> {
  const service = view.services.get(route.serviceId);
  if (service === undefined || route.state !== 'active') return route;
  const found = await findListeners(client, view, service, route.name);
  const isClosed = found?.listeners.every(({ port, isLoopback }) => isLoopback || port !== found.port);
  return isClosed ? { ...route, closedPort: found!.port } : route;
}

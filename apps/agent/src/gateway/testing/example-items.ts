/** Assignment items for the gateway's specs. */
import type { EndpointsItem, GatewayEndpoint } from '#libs/gateway';
import type { ServiceId } from '#libs/model';

export const webId = 'web' as ServiceId;

/** A task whose name starts with `new` belongs to the revision `new`, any other to `old`. */
export function endpointsOf(taskIds: readonly string[], port = 8080): EndpointsItem {
  const endpoints = taskIds.map((taskId) => ({
    taskId,
    revisionId: taskId.startsWith('new') ? 'new' : 'old',
    nodeId: 'node',
    address: '127.0.0.1',
    exposedPort: port,
  }));
  return { kind: 'gateway/endpoints', id: webId, name: 'web', endpoints: endpoints as GatewayEndpoint[] };
}

/** The tasks that gateways may send requests to. Pure. */
import type { GatewayEndpoint } from '#libs/gateway';
import type { ClusterView, ServiceId, Task } from '#libs/model';
import { isUnconfined, mayBalanceTo } from '../sessions/assignment-items.js';

export function isServing(task: Readonly<Task> | undefined): boolean {
  return (
    task?.status.state === 'running' && (task.desiredState === 'running' || task.desiredState === 'complete')
  );
}

export function gatewayEndpoints(view: ClusterView, serviceId: ServiceId): GatewayEndpoint[] {
  return view.tasksOfService(serviceId).flatMap((task): GatewayEndpoint | [] => {
    const node = isServing(task) ? view.nodes.get(task.nodeId ?? '') : undefined;
    if (node === undefined || !mayBalanceTo(node)) return [];
    const isOnHost = isUnconfined(view, task) && view.revisions.get(task.revisionId) !== undefined;
    const address = isOnHost ? node.status.address : task.networks[0]?.address;
    if (!address) return [];
    const [exposedPort, another] = task.status.container?.exposedPorts ?? [];
    return {
      taskId: task.id,
      revisionId: task.revisionId,
      nodeId: node.id,
      address,
      ...(isOnHost && { isOnHost }),
      ...(exposedPort !== undefined && another === undefined && { exposedPort }),
    };
  });
}

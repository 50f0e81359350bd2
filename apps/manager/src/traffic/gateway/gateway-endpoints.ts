/** The tasks that gateways may send requests to. Pure. */
import { changedListeners, declarationOf, type GatewayEndpoint } from '#libs/gateway';
import {
  withRevisionLabels,
  type ClusterView,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { portSpecOf, specOfRevision, TemplateComparison } from '#libs/orchestrator';
import { isServing, isUnconfined, mayBalanceTo } from '../../cluster/sessions/assignment-items.js';
import { readingOf } from './cluster-routes.js';

/** The tasks in `kept` are endpoints whatever their state, as for the load balancers. */
export function gatewayEndpoints(
  view: ClusterView,
  serviceId: ServiceId,
  kept?: ReadonlySet<string>,
): GatewayEndpoint[] {
  const service = view.services.get(serviceId);
  const byRevision = new Map<RevisionId, GatewayEndpoint['listeners']>();
  return view.tasksOfService(serviceId).flatMap((task): GatewayEndpoint | [] => {
    const isKept = kept?.has(task.id) === true;
    const node = isKept || isServing(task) ? view.nodes.get(task.nodeId ?? '') : undefined;
    if (node === undefined || !(isKept || mayBalanceTo(node))) return [];
    const isOnHost = isUnconfined(view, task) && view.revisions.get(task.revisionId) !== undefined;
    const address = isOnHost ? node.status.address : task.networks[0]?.address;
    if (!address) return [];
    const [exposedPort, another] = task.status.container?.exposedPorts ?? [];
    if (service !== undefined && !byRevision.has(task.revisionId))
      byRevision.set(task.revisionId, listenersIn(view, service, portSpecOf(view, service, task)));
    const listeners = byRevision.get(task.revisionId);
    return {
      taskId: task.id,
      revisionId: task.revisionId,
      nodeId: node.id,
      address,
      ...(isOnHost && { isOnHost }),
      ...(exposedPort !== undefined && another === undefined && { exposedPort }),
      ...(listeners && { listeners }),
    };
  });
}

function listenersIn(view: ClusterView, { spec }: Readonly<Service>, earlier: ServiceSpec) {
  if (earlier === spec) return undefined;
  const reading = readingOf(view);
  return changedListeners(declarationOf(spec, reading), declarationOf(earlier, reading));
}

export function previousListenersOf(view: ClusterView, service: Readonly<Service>) {
  return listenersIn(view, service, service.previousSpec ?? service.spec);
}

export function changedListenersOf(view: ClusterView, task: Readonly<Task>): GatewayEndpoint['listeners'] {
  const { serviceId, revisionId } = task;
  const service = view.services.get(serviceId);
  if (service === undefined || service.revisionId === revisionId) return undefined;
  // A rollback keeps a task that runs its image, and that task then follows the service's labels.
  if (new TemplateComparison(view).runs(task, service.revisionId)) return undefined;
  return listenersIn(view, service, withRevisionLabels(specOfRevision(view, service, revisionId)));
}

/** Resolves the networks that a service or task is attached to. */
import {
  bridgeNetwork,
  hostNetwork,
  isNodeLocal,
  type ClusterView,
  type Network,
  type NetworkAttachmentConfig,
  type RevisionId,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';

/** The overlay networks in the spec's order, without duplicates, or an error message if they cannot be resolved. */
export type Attachments = { networks: Readonly<Network>[] } | { missing: string };

/** Returns the ingress network, which is created with the cluster and used by services that name no network. */
export function ingressNetwork(view: ClusterView): Readonly<Network> | undefined {
  return view.networksOfKind('ingress')[0];
}

/** Whether every node takes connections for the service. */
export function isOnEveryNode(spec: ServiceSpec | undefined): boolean {
  return spec?.EndpointSpec?.Ports?.some(({ PublishMode: mode }) => mode !== 'host') ?? false;
}

export function isPublished(spec: ServiceSpec | undefined): boolean {
  return (spec?.EndpointSpec?.Ports?.length ?? 0) > 0;
}

function resolve(
  view: ClusterView,
  configs: readonly NetworkAttachmentConfig[],
  spec: ServiceSpec | undefined,
): Attachments {
  if (configs.length === 0) {
    const ingress = ingressNetwork(view);
    if (ingress !== undefined) return { networks: [ingress] };
    // Without an ingress network, the task uses its node's own bridge, unless it publishes ports.
    return isPublished(spec) ? { missing: 'the cluster has no ingress network' } : { networks: [] };
  }
  const isOnHost = configs.some(({ Target: target }) => target === hostNetwork);
  if (isOnHost && configs.length > 1)
    return { missing: 'the host network cannot be combined with other networks' };
  if (isOnHost && isOnEveryNode(spec)) {
    return {
      missing:
        "a port's PublishMode must be 'host' on the host network, because the container listens directly on the node",
    };
  }
  if (isOnHost) return { networks: [] };
  const networks = new Map<string, Readonly<Network>>();
  let isOnNodeLocal = false;
  for (const { Target: target = '' } of configs) {
    if (target === bridgeNetwork) {
      isOnNodeLocal = true;
      continue;
    }
    const network = view.networks.get(target) ?? view.networkByName(target);
    if (!network) return { missing: `network ${target} not found` };
    if (isNodeLocal(network.spec)) isOnNodeLocal = true;
    else networks.set(network.id, network);
  }
  // Published ports need addresses that every node can reach, so use the ingress network.
  if (networks.size === 0 && isOnNodeLocal && isPublished(spec)) return resolve(view, [], spec);
  return { networks: [...networks.values()] };
}

/**
 * Returns a service's networks: those of the task template, or else those in the spec's deprecated `Networks` field.
 */
export function networksOfService(view: ClusterView, service: Readonly<Service>): Attachments {
  const { TaskTemplate: template, Networks: networks } = service.spec;
  return resolve(view, template.Networks?.length ? template.Networks : (networks ?? []), service.spec);
}

/**
 * Returns a function that resolves a task's networks, cached per revision. A task keeps its revision's networks when
 * the service is updated.
 */
export function networksOfTasks(view: ClusterView): (task: Readonly<Task>) => Attachments {
  const known = new Map<RevisionId, Attachments>();
  return ({ serviceId, revisionId }) => {
    let attachments = known.get(revisionId);
    if (attachments !== undefined) return attachments;
    const service = view.services.get(serviceId);
    const own = (view.revisions.get(revisionId)?.taskTemplate ?? service?.spec.TaskTemplate)?.Networks;
    attachments = resolve(view, own?.length ? own : (service?.spec.Networks ?? []), service?.spec);
    known.set(revisionId, attachments);
    return attachments;
  };
}

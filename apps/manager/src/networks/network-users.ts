/** Finds what keeps a network from being removed. Pure. */
import type { ClusterView, NetworkId } from '#libs/model';
import { networksOfService } from '#libs/network';
import { heldSpecOf } from '#libs/orchestrator';

/** The first service, task or container that a network is attached to, in words. */
export function userOf(view: ClusterView, id: NetworkId): string | undefined {
  // Services that name no network are on the ingress network.
  for (const service of view.networks.get(id)?.spec.Ingress
    ? view.services.all()
    : view.servicesOfNetwork(id)) {
    const attachments = networksOfService(view, service);
    const { TaskTemplate: template, Networks: older = [] } = service.spec;
    // The allocator knows nothing of those that each node makes for itself.
    const isNamed = (template.Networks ?? older).some(({ Target }) => Target === id);
    if (isNamed || ('networks' in attachments && attachments.networks.some((network) => network.id === id))) {
      return `service ${service.id}`;
    }
  }
  for (const service of view.services.all()) {
    if (heldSpecOf(service)?.TaskTemplate.Networks?.some(({ Target }) => Target === id))
      return `service ${service.id} until its update has ended`;
  }
  for (const holder of view.addressHolders(id, '0.0.0.0', '255.255.255.255')) {
    if (!('desiredState' in holder)) continue;
    // Tasks on their way out hold nothing up: `docker stack rm` removes services and networks in one go.
    if (holder.desiredState === 'running' || holder.desiredState === 'ready') return `task ${holder.id}`;
  }
  const [attachment] = view.attachmentsOfNetwork(id);
  return attachment && `container ${attachment.containerId}`;
}

/** Finds the users of a network, which prevent its removal. Pure. */
import { stackLabel, type ClusterView, type NetworkId } from '#libs/model';
import { networksOfService } from '#libs/network';
import { heldSpecOf } from '#libs/orchestrator';
import { reserverOf } from '../../releases/deployments/deployment-table.js';

/** Describes the first service, task or container that is attached to the network. */
export function userOf(view: ClusterView, id: NetworkId): string | undefined {
  // Services that name no network are on the ingress network.
  for (const service of view.networks.get(id)?.spec.Ingress
    ? view.services.all()
    : view.servicesOfNetwork(id)) {
    const attachments = networksOfService(view, service);
    const { TaskTemplate: template, Networks: older = [] } = service.spec;
    // Check the spec too, because the allocator does not track node-local networks.
    const isNamed = (template.Networks ?? older).some(({ Target }) => Target === id);
    if (isNamed || ('networks' in attachments && attachments.networks.some((network) => network.id === id))) {
      return `service ${service.id}`;
    }
  }
  for (const service of view.services.all()) {
    if (heldSpecOf(service)?.TaskTemplate.Networks?.some(({ Target }) => Target === id))
      return `service ${service.id} until its update has ended`;
  }
  // A deployment prunes its own networks, and an undo creates them again.
  const stack = reserverOf(
    view,
    ({ TaskTemplate }) => TaskTemplate.Networks?.some(({ Target }) => Target === id),
    view.networks.get(id)?.spec.Labels?.[stackLabel],
  );
  if (stack !== undefined) return `stack ${stack} until its deployment has ended`;
  for (const holder of view.addressHolders(id, '0.0.0.0', '255.255.255.255')) {
    if (!('desiredState' in holder)) continue;
    // Stopping tasks do not block the removal, because `docker stack rm` removes services and networks together.
    if (holder.desiredState === 'running' || holder.desiredState === 'ready') return `task ${holder.id}`;
  }
  const [attachment] = view.attachmentsOfNetwork(id);
  return attachment && `container ${attachment.containerId}`;
}

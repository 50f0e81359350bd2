/** A task's additional DNS names on its networks, besides the task's own name. Pure. */
import { isHook, taskNameOf, type ClusterView, type Task } from '#libs/model';
import { expandTemplate } from '#libs/template';

const shortIdCharacters = 12;

/**
 * Returns the short ID of the task's container, which is its default hostname, and the hostname from the service's
 * spec. They must resolve because programs announce themselves to each other by hostname.
 */
export function hostnamesOf(view: ClusterView, task: Readonly<Task>): string[] {
  const shortId = task.status.container?.id.slice(0, shortIdCharacters);
  const revision = view.revisions.get(task.revisionId);
  const node = task.nodeId === undefined ? undefined : view.nodes.get(task.nodeId);
  const hostname = revision?.taskTemplate.ContainerSpec?.Hostname ?? '';
  const names = shortId === undefined ? [] : [shortId];
  if (revision === undefined || node === undefined || hostname === '') return names;
  // A hook has the hostname of its service, whose callers must not be sent to it.
  const service = view.services.get(task.serviceId);
  if (service !== undefined && isHook(service.spec)) return names;
  const { platform, hostname: nodeName } = node.description;
  const given = expandTemplate(hostname, {
    service: { id: task.serviceId, name: revision.serviceName, labels: revision.serviceLabels },
    node: { id: node.id, hostname: nodeName, ...platform },
    task: {
      id: task.id,
      name: taskNameOf(revision.serviceName, task),
      slot: task.slot === 0 ? node.id : String(task.slot),
    },
  });
  return [...names, given];
}

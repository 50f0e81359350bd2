/** Whether services could run on a node, if it were up and had their volumes. Pure. */
import { isTerminal, isWanted, type ClusterView, type Node, type Service, type TaskId } from '#libs/model';
import {
  dataMountsOf,
  hasTemplatedMounts,
  hostPathClaimsOf,
  isNode,
  needsSeveralNodes,
} from '#libs/orchestrator';
import { whyNodeRefuses } from '#libs/scheduler';

export function whyOneCannotRun(
  view: ClusterView,
  services: readonly Readonly<Service>[],
  node: Readonly<Node>,
): string | undefined {
  if (node.status.startFault) return 'it cannot start containers';
  const ready: Node = {
    ...node,
    spec: { ...node.spec, Availability: 'active' },
    status: {
      state: 'ready',
      message: '',
      address: '',
      ...(node.status.linkKey && { linkKey: node.status.linkKey }),
    },
  };
  for (const { id: serviceId, revisionId, spec } of services) {
    // A service that needs several nodes already has tasks elsewhere, and does not move with the volumes.
    if (needsSeveralNodes(spec)) continue;
    if (hasTemplatedMounts(spec.TaskTemplate))
      return `service ${spec.Name} also has a mount with a template in its name, which cannot have a standby`;
    // A task of the service that is already there makes way, with its host ports and reservations.
    const own = view
      .tasksOfService(serviceId)
      .find(({ nodeId, status }) => nodeId === node.id && !isTerminal(status.state));
    const refusal = whyNodeRefuses(view, { serviceId, revisionId, ...(own && { id: own.id }) }, ready);
    // Ignore `enxame.near`, because the service that it names may move to this node too.
    if (refusal !== undefined && refusal.filter !== 'near') return `${refusal.reason} (service ${spec.Name})`;
    // Check an imagined next task, because a service without tasks is still tied to its disks and host paths.
    const next = { id: '' as TaskId, serviceId, revisionId, slot: 1 };
    const disk = dataMountsOf(view, next).find(({ key }) => key.startsWith('device:/dev/'));
    if (disk !== undefined)
      return `service ${spec.Name} also has a volume on the disk ${disk.key.slice('device:'.length, -1)}, which is not copied`;
    const claim = [next, ...view.tasksOfService(serviceId).filter(isWanted)]
      .flatMap((task) => hostPathClaimsOf(view, task))
      .find((each) => each.isOwn && !isNode(view, each.node, node.id));
    if (claim !== undefined)
      return `it lacks the host path ${claim.path}, to which service ${spec.Name} writes`;
  }
  return undefined;
}

/**
 * Which tasks run on a drained node until a standby takes their volumes over. That depends on the labels and not on the
 * state of the copy, because a task that stopped earlier could run nowhere until there is one. Pure.
 */
import type { ClusterView, NodeId, Task } from '#libs/model';
import { dataMountsOf } from '../task-data.js';
import { hostPathClaimsOf } from './host-paths.js';
import { lockHolding } from './locks.js';
import { isPerNode } from './pins.js';
import { worstFaultOf } from './standby-faults.js';
import { standbyOwners } from './standby-groups.js';
import { promotions, standbys } from './standbys.js';
import { isNode, locationsOfVolume, resolveNode, volumeHomes } from './tables.js';
import { dataNodesOf } from './volume-data.js';

const isOn = (view: ClusterView, volume: string, nodeId: NodeId | undefined): boolean =>
  dataNodesOf(view, volume).every((node) => isNode(view, node, nodeId));

/** The volumes that a drain of the node would hand over together with the task's own. Some may be on other nodes. */
function volumesHandedOver(view: ClusterView, task: Readonly<Task>, nodeId: NodeId | undefined): string[] {
  const owners = standbyOwners(view);
  if (view.nodes.get(nodeId ?? '') === undefined) return [];
  const own = dataMountsOf(view, task).flatMap(({ localVolume = '' }) =>
    owners.has(localVolume) ? localVolume : [],
  );
  const volumes = [...owners].flatMap(([name, owner]) =>
    own.some((each) => owners.get(each) === owner) && !volumeHomes.rows(view).get(name)?.isShared ? name : [],
  );
  // Volumes that bind a host path get no standby, so their task can only stay.
  if (own.length > 0 && volumes.length === 0)
    return hostPathClaimsOf(view, task).some(({ node }) => isNode(view, node, nodeId)) ? own : [];
  // A service that had a copy before the label pinned the volume is tied to that one.
  const spec = view.services.get(task.serviceId)?.spec;
  const hasOwnCopy = (name: string): boolean =>
    !isPerNode(spec) &&
    locationsOfVolume(view, name).some(
      ({ service, node }) => service === spec?.Name && isNode(view, node, nodeId),
    );
  const isHome =
    volumes.some(
      (name) => hasOwnCopy(name) || dataNodesOf(view, name).some((node) => isNode(view, node, nodeId)),
    ) && volumes.every((name) => !own.includes(name) || hasOwnCopy(name) || isOn(view, name, nodeId));
  return isHome ? volumes : [];
}

/** True if a drain of the task's node leaves it running. A machine that shuts down cannot wait. */
export const awaitsHandover = (view: ClusterView, task: Readonly<Task>): boolean =>
  view.nodes.get(task.nodeId ?? '')?.status.stopping === undefined &&
  volumesHandedOver(view, task, task.nodeId).length > 0;

/** True if a handover stops the task. False in a failover, whose old tasks may run on until no node can reach them. */
export function stopsForHandover(view: ClusterView, task: Readonly<Task>): boolean {
  const lock = lockHolding(view, task);
  return (
    lock?.operation === 'promotion' &&
    [...promotions.rows(view).all()].some(
      ({ state, cause, volumes }) => state === 'running' && cause !== 'failover' && volumes.includes(lock.id),
    )
  );
}

const isDrained = (view: ClusterView, nodeId: NodeId | undefined): boolean =>
  view.nodes.get(nodeId ?? '')?.spec.Availability === 'drain';

/** True if the task may start on its drained home, as after a crash, an update or a handover that failed. */
export const isHandingOver = (view: ClusterView, task: Readonly<Task>, homeId: NodeId | undefined): boolean =>
  isDrained(view, homeId) && volumesHandedOver(view, task, homeId).length > 0;

/** True if a running promotion leaves this volume out, as it does when only a service that cannot start connects it. */
const isCopiedWithout = (view: ClusterView, volumes: readonly string[], name: string): boolean =>
  [...promotions.rows(view).all()].some(
    (row) => row.state === 'running' && !row.volumes.includes(name) && volumes.includes(row.volumes[0]!),
  );

/** For the line of a task that still runs on a drained node: what the handover of its volumes waits for. */
export function handoverNoteOf(view: ClusterView, task: Readonly<Task>): string | undefined {
  if (task.status.state !== 'running' || !isDrained(view, task.nodeId)) return undefined;
  const volumes = volumesHandedOver(view, task, task.nodeId);
  if (volumes.length === 0) return undefined;
  if (volumeHomes.rows(view).get(volumes[0]!)?.isShared)
    return `the node is drained, but volume ${volumes[0]} is on a host path, which no standby copies`;
  const apart = volumes.find(
    (name) => !isOn(view, name, task.nodeId) && !isCopiedWithout(view, volumes, name),
  );
  if (apart !== undefined)
    return `the node is drained, but volume ${apart} is on another node, so no standby can take over (see enxame status)`;
  const rows = [...standbys.rows(view).all()].filter(
    (row) => !row.isDiscarded && row.volumes.some((name) => volumes.includes(name)),
  );
  const usable = rows.filter(({ node }) => {
    const known = node && resolveNode(view, node);
    return !node || (known?.spec.Availability === 'active' && known.status.state !== 'down');
  });
  // Use the newest standby, which replaces the others.
  const [row] = usable.sort((a, b) => b.createdAtMs - a.createdAtMs);
  const [node, failure] = [row?.node, worstFaultOf(row)];
  const target = node ? `the standby on ${node.hostname}` : 'a standby on another node';
  const note = `the node is drained, and the task moves when ${target} has caught up`;
  return failure ? `${note} (the last attempt failed: ${failure.error})` : note;
}

/** Whether the home of some volumes can send them now. Pure. */
import { describeLoss, isWanted, type ClusterView, type Node, type VolumeLoss } from '#libs/model';
import {
  dataNodesOf,
  distinctNodes,
  hasTasksToStop,
  heldServices,
  isLostVolume,
  recordedLossOf,
  resolveNode,
  usersOf,
  volumeLocks,
  volumeOperations,
  type NodeReference,
} from '#libs/orchestrator';
import { isForJob } from '../../releases/deployments/deployment-table.js';

export const isUp = (node: Readonly<Node> | undefined): node is Readonly<Node> =>
  node?.status.state === 'ready';

/** True for five minutes after a node has announced its reboot. */
export const isRebooting = (view: ClusterView, node: NodeReference): boolean =>
  resolveNode(view, node)?.status.stopping === 'reboot';

export type Source =
  | { state: 'usable'; home: NodeReference; node: Readonly<Node> }
  /** `down`: the node is down or has left. `missing`: it is up, but has lost the data. `busy`: this ends by itself. */
  | { state: 'down' | 'busy'; home: NodeReference; reason: string }
  | { state: 'missing'; home: NodeReference; reason: string; loss: VolumeLoss }
  | { state: 'unclear'; home?: undefined; reason: string };

export function sourceOf(view: ClusterView, volumes: readonly string[]): Source {
  const [home, other] = distinctNodes(
    view,
    volumes.flatMap((name) => dataNodesOf(view, name)),
  );
  if (home === undefined) return { state: 'unclear', reason: 'the cluster has no record of its node' };
  if (other !== undefined)
    return {
      state: 'unclear',
      reason: `its services have data on both ${home.hostname} and ${other.hostname}`,
    };
  const node = resolveNode(view, home);
  if (node === undefined || node.status.state === 'down')
    return {
      state: 'down',
      home,
      reason: `node ${home.hostname} ${node ? 'is down' : 'has left the cluster'}`,
    };
  if (node.status.state !== 'ready')
    return { state: 'busy', home, reason: `node ${home.hostname} is reconnecting` };
  for (const name of volumes) {
    const lock = volumeLocks.rows(view).get(name);
    // Wait for a restore or an import: it replaces volumes one by one, so a round could copy a mix of old and new data.
    // That begins only once the tasks have stopped, and they write until then.
    if (
      lock?.stopsTasksOn !== undefined &&
      lock.operation !== 'promotion' &&
      !hasTasksToStop(view, name, node.id)
    )
      return { state: 'busy', home, reason: `volume ${name} is being ${volumeOperations[lock.operation]}` };
  }
  // A stack's undo gives up its locks when the leader changes, perhaps with only some volumes replaced.
  const holds = usersOf(view, volumes).flatMap(({ id }) => heldServices.rows(view).get(id) ?? []);
  if (holds.some((hold) => !hold.allowsCurrent && !isForJob(view, hold)))
    return { state: 'busy', home, reason: "an undo is replacing its stack's data" };
  const faults = usersOf(view, volumes)
    .flatMap(({ id }) => view.tasksOfService(id))
    .flatMap((task) => (isWanted(task) && task.nodeId === node.id ? (task.status.volumeFault ?? []) : []));
  const moved = faults.find(({ movedTo }) => movedTo !== undefined);
  if (moved !== undefined)
    return { state: 'unclear', reason: `${home.hostname} has only an old copy of volume ${moved.volume}` };
  const missing = volumes.find(
    (name) => isLostVolume(view, name) || faults.some(({ volume }) => volume === name),
  );
  const recorded = recordedLossOf(view, volumes, home)?.loss;
  // Prefer a disk fault that a round has recorded, because a task sees only that the volume is missing.
  const isOfDisk = recorded?.how === 'disk-failed' || recorded?.how === 'unmounted';
  const loss: VolumeLoss | undefined =
    missing === undefined || isOfDisk
      ? recorded
      : { volume: missing, hostname: home.hostname, how: 'missing' };
  return loss
    ? { state: 'missing', home, loss, reason: describeLoss(loss) }
    : { state: 'usable', home, node };
}

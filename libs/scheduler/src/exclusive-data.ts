/** Keeps replicas with an exclusive volume on different nodes, because on one node they would share its directory. */
import {
  isExclusive,
  isExclusiveMount,
  settingsOf,
  type ClusterView,
  type Mount,
  type Revision,
  type Service,
  type Task,
} from '#libs/model';

/** Excludes templates, which give each replica another name, and sockets, which hold no data. */
const isSharedOnNode = ({ Type, Source, ReadOnly }: Mount): boolean =>
  (Type === 'volume' || Type === 'bind') && !ReadOnly && Boolean(Source) && !/\{\{|\.sock$/.test(Source!);

/**
 * True if no second replica may join one on its node. Replicas that share a node already are left as they are.
 */
export function keepsWritersApart(
  view: ClusterView,
  { id, spec, rollouts }: Readonly<Service>,
  { id: revisionId, taskTemplate }: Readonly<Revision>,
): boolean {
  if (!isExclusive(spec) || spec.Mode?.Replicated === undefined) return false;
  if (
    settingsOf(spec).volumes.policy === 'pinned' ||
    !taskTemplate.ContainerSpec?.Mounts?.some(
      (mount) => isSharedOnNode(mount) && isExclusiveMount(spec, mount),
    )
  )
    return false;
  const tasks = view.tasksOfService(id).filter(({ desiredState }) => desiredState !== 'remove');
  // A rollback may return the replicas to a node that they shared in the earlier version.
  const { kind, state } = rollouts?.at(-1) ?? {};
  const earlier =
    kind === 'rollback' && state === 'running' ? tasks.filter((task) => task.revisionId === revisionId) : [];
  return tasks.some(({ slot }) => slot !== tasks[0]!.slot) && !shareNode(tasks) && !shareNode(earlier);
}

/** Goes by each slot's latest task that has had a node. */
function shareNode(tasks: readonly Readonly<Task>[]): boolean {
  const placed = tasks
    .filter(({ nodeId }) => nodeId !== undefined)
    .sort((a, b) => a.createdAtMs - b.createdAtMs);
  const nodes = new Map(placed.map(({ slot, nodeId }) => [slot, nodeId]));
  return new Set(nodes.values()).size < nodes.size;
}

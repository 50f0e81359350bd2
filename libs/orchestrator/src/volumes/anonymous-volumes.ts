/**
 * A node hands a replica's anonymous volumes to the replica's next task. The leader's part is to send that task to the same node, if
 * the node can take it. Only the node knows of an image's `VOLUME` directories, so it reports them in the task's status.
 */
import { isJob, type Change, type ClusterView, type Node, type ServiceId, type Task } from '#libs/model';
import { isLive } from '../task-predicates.js';
import { replicasMaxOf } from './pins.js';
import { replicaNodes } from './tables.js';
import { isMoveUnproven, type AwaitsVerdict } from './unproven-moves.js';

const idOf = ({ serviceId, slot }: Readonly<Task>): string => `${serviceId}/${slot}`;

/** Each run of a job or a scheduled service starts afresh, as with `docker compose run`. */
export function carriesAnonymousVolumes(view: ClusterView, task: Readonly<Task>): boolean {
  const spec = view.services.get(task.serviceId)?.spec;
  return task.run === undefined && (spec === undefined || !isJob(spec));
}

/**
 * True if the service's replicas have anonymous volumes. Its live containers decide, if it has any. The `replicaNodes`
 * rows are not enough, because they are kept for a rollback after an update drops the volumes.
 */
export function usesAnonymousVolumes(view: ClusterView, serviceId: ServiceId): boolean {
  if (replicaNodes.rows(view).startingWith(`${serviceId}/`).length === 0) return false;
  const containers = view
    .tasksOfService(serviceId)
    .filter(isLive)
    .flatMap(({ status }) => status.container ?? []);
  return containers.length === 0 || containers.some(({ hasAnonymousVolumes }) => hasAnonymousVolumes);
}

/** Where the tasks mount anonymous volumes. Undefined without tasks, or if a stored status lacks the paths. */
export function anonymousPathsOf(tasks: readonly Readonly<Task>[]): string[] | undefined {
  const containers = tasks.flatMap(({ status }) => status.container ?? []);
  const isKnown = containers.every((each) => !each.hasAnonymousVolumes || each.anonymousPaths);
  if (tasks.length === 0 || !isKnown) return undefined;
  return [...new Set(containers.flatMap(({ anonymousPaths = [] }) => anonymousPaths))].sort();
}

export function planReplicaNodes(
  view: ClusterView,
  services: Iterable<ServiceId>,
  awaitsVerdict: AwaitsVerdict,
): Change[] {
  const rows = replicaNodes.rows(view);
  const changes: Change[] = [];
  for (const serviceId of services) {
    if (view.services.get(serviceId) === undefined) {
      for (const { id } of rows.startingWith(`${serviceId}/`)) changes.push(replicaNodes.delete(id));
      continue;
    }
    const holders = view
      .tasksOfService(serviceId)
      .filter(
        (task) =>
          task.status.container?.hasAnonymousVolumes && isLive(task) && carriesAnonymousVolumes(view, task),
      );
    // A slot has two tasks during a handover, and the older one has the data.
    const oldest = new Map(
      holders.sort((a, b) => b.createdAtMs - a.createdAtMs).map((task) => [idOf(task), task]),
    );
    for (const [id, task] of oldest) {
      const { nodeId, slot } = task;
      const row = rows.get(id);
      if (nodeId === undefined) continue;
      if (row === undefined) changes.push(replicaNodes.put({ id, serviceId, nodeId }));
      else if (row.nodeId !== nodeId && slot > 0 && !isMoveUnproven(view, task, awaitsVerdict))
        changes.push(replicaNodes.patch(row, { nodeId }));
    }
  }
  return changes;
}

/** Returns the node with the replica's anonymous volumes, which the scheduler tries first. */
export function anonymousVolumesNodeOf(view: ClusterView, task: Readonly<Task>): Readonly<Node> | undefined {
  const rows = replicaNodes.rows(view);
  if (rows.size === 0 || task.slot === 0 || !carriesAnonymousVolumes(view, task)) return undefined;
  const node = view.nodes.get(rows.get(idOf(task))?.nodeId ?? '');
  const spec = view.services.get(task.serviceId)?.spec;
  // If the service has several replicas, running this one elsewhere is better than waiting for a reboot.
  return node?.status.stopping !== undefined && spec !== undefined && replicasMaxOf(spec) > 1
    ? undefined
    : node;
}

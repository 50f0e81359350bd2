/** Checks of pinned volumes. They read the mounts from the specs themselves, so that a mistake in the planner cannot hide. */
import type { ClusterView, NodeId, Task } from '#libs/model';
import { guardedVolumesOf, locationsOfVolume, volumeHomes, volumeMoves } from '#libs/orchestrator';

function volumesOf(view: ClusterView, task: Readonly<Task>): string[] {
  if (view.services.get(task.serviceId)?.spec.Labels?.['enxame.volumes'] === 'per-node') return [];
  return (view.revisions.get(task.revisionId)?.taskTemplate.ContainerSpec?.Mounts ?? []).flatMap(
    ({ Type, Source }) =>
      Type === 'volume' && Source && (task.slot > 0 || !Source.includes('{{'))
        ? Source.replace('{{.Task.Slot}}', String(task.slot))
        : [],
  );
}

function* tasksEntering(
  state: Task['status']['state'],
  before: ClusterView,
  after: ClusterView,
): Iterable<Readonly<Task>> {
  for (const task of after.tasks.all())
    if (task.status.state === state && before.tasks.get(task.id)?.status.state !== state) yield task;
}

/**
 * Checks that the home node of a volume with data changes only through a move. Also checks that each task goes to the
 * home, or to a copy that its service had before the volume was pinned.
 */
export function pinnedVolumesHaveOneHome(before: ClusterView, after: ClusterView): void {
  const homes = volumeHomes.rows(after);
  if (homes.size === 0) return;
  for (const { id, node } of homes.all()) {
    const earlier = volumeHomes.rows(before).get(id);
    if (
      earlier?.hasData &&
      earlier.node?.id !== node?.id &&
      volumeMoves.rows(after).get(id)?.to.id !== node?.id
    )
      throw new Error(
        `the home of volume ${id} changed from ${earlier.node?.id} to ${node?.id} without a move`,
      );
  }
  for (const task of tasksEntering('assigned', before, after)) {
    for (const home of volumesOf(after, task).flatMap((volume) => homes.get(volume) ?? [])) {
      const name = after.revisions.get(task.revisionId)?.serviceName;
      const copies = locationsOfVolume(after, home.id).filter(
        ({ service, createdAtMs }) => service === name && createdAtMs <= home.createdAtMs,
      );
      if (![home, ...copies].some(({ node }) => node?.id === task.nodeId))
        throw new Error(`a task was placed away from volume ${home.id}: ${JSON.stringify({ task, home })}`);
    }
  }
}

/** Tracks where each volume's data actually is, assuming that every volume is pinned before its first use. */
export class Disks {
  readonly nodeOf = new Map<string, NodeId>();
  /** How often a task has started on data that an earlier task left. */
  reuses = 0;

  readonly check = (before: ClusterView, after: ClusterView): void => {
    for (const task of tasksEntering('starting', before, after)) {
      for (const volume of volumesOf(after, task)) {
        const node = this.nodeOf.get(volume);
        if (node === undefined) this.nodeOf.set(volume, task.nodeId!);
        else if (node === task.nodeId) this.reuses++;
        else
          throw new Error(
            `a task started without volume ${volume}, which is on ${node}: ${JSON.stringify(task)}`,
          );
      }
    }
    for (const task of tasksEntering('assigned', before, after)) {
      const guarded = guardedVolumesOf(after, task).flatMap(({ name, mustExist }) => (mustExist ? name : []));
      const open = volumesOf(after, task).find(
        (volume) => this.nodeOf.has(volume) && !guarded.includes(volume),
      );
      if (open !== undefined)
        throw new Error(`a node may create volume ${open} again: ${JSON.stringify(task)}`);
    }
  };
}

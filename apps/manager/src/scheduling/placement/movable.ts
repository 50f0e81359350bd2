/** Selects the services whose tasks rebalancing may move. Pure. */
import { isJob, type ClusterView, type Service, type Task } from '#libs/model';
import { isScheduled, isWriter, liveTasksOf, localVolumesOf } from '#libs/orchestrator';
import type { Movable } from '#libs/scheduler';

export interface Selection {
  movable: Movable[];
  /** Replicated services that stay as they are. Global services and jobs never move, and are not listed. */
  skipped: { service: string; reason: string }[];
}

export function selectServices(view: ClusterView): Selection {
  const selection: Selection = { movable: [], skipped: [] };
  for (const service of view.services.all()) {
    const { spec } = service;
    if (spec.Mode?.Global !== undefined || isJob(spec) || isScheduled(view, service)) continue;
    const tasks = liveTasksOf(view, service);
    if (tasks.length === 0) continue;
    const reason = whyFixed(view, service, tasks);
    if (reason === undefined) selection.movable.push({ service, tasks });
    else selection.skipped.push({ service: spec.Name, reason });
  }
  return selection;
}

function whyFixed(
  view: ClusterView,
  service: Readonly<Service>,
  tasks: readonly Readonly<Task>[],
): string | undefined {
  const { ContainerSpec: container, RestartPolicy: restart } = service.spec.TaskTemplate;
  const first = tasks[0]!;
  // Unlike `isWriter`, this includes anonymous volumes: a new task would start with an empty one.
  const isWritable = container?.Mounts?.some(
    ({ Type, ReadOnly }) => !ReadOnly && Type !== 'tmpfs' && Type !== 'image',
  );
  if (isWritable || first.status.container?.hasAnonymousVolumes || isWriter(view, first))
    return 'it has a writable mount';
  if (localVolumesOf(view, first).length > 0) return 'it uses a local volume';
  if (restart?.Condition === 'none') return 'its restart condition is "none"';
  if (service.updateStatus?.state.endsWith('completed') === false) return 'its update has not finished';
  const isSettled =
    tasks.every(({ status }) => status.state === 'running') &&
    new Set(tasks.map(({ slot }) => slot)).size === tasks.length;
  return isSettled ? undefined : 'not all of its tasks are running';
}

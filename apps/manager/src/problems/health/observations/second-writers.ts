/**
 * Finds the exclusive volumes that have several writers. Admission refuses a new second writer, but tolerates existing
 * ones. Pure.
 */
import { contestedDataOf, isExclusiveData, sharableDataOf, writes } from '#libs/compose/changes';
import {
  groupBy,
  isExclusive,
  isJob,
  isWanted,
  serviceLabels,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '#libs/model';
import { fixedVolumesOf, servicesMounting } from '#libs/orchestrator';
import { aboutService, listed, problem, type Identified } from '#libs/status';

export function secondWriters(view: ClusterView): Identified[] {
  const reported = new Set<string>();
  return [...view.services.all()]
    .filter(({ spec }) => !isJob(spec) && isExclusive(spec))
    .flatMap(({ id, spec }) =>
      writersByVolume(view, spec).flatMap(({ volume, writers, isRemote }) => {
        if (!isExclusiveData(spec, volume)) return [];
        const contesting = writers.filter((each) => contests(view, spec, each, volume));
        const byPlace = groupBy(contesting, ({ nodeId }) => isRemote || nodeId);
        const tasks = [...byPlace.values()].find(
          (all) => all.length > 1 && all.some(({ serviceId }) => serviceId === id),
        );
        if (tasks === undefined || reported.has(volume)) return [];
        reported.add(volume);
        const names = [...new Set(tasks.map(({ serviceId }) => view.services.get(serviceId)!.spec.Name))];
        const found = problem(
          `${tasks.length} tasks of ${listed(names)} write to volume ${volume} at the same time, although it is exclusive to ${spec.Name}. That corrupts a database: keep one writer, or set ${serviceLabels.volumes.isExclusive.name}=false if sharing is safe.`,
          `docker service ps ${names.join(' ')}`,
        );
        return aboutService('writers', spec.Name, found, volume);
      }),
    );
}

/** False for a task that writes to another directory of the volume. */
function contests(
  view: ClusterView,
  spec: ServiceSpec,
  { revisionId }: Readonly<Task>,
  volume: string,
): boolean {
  const TaskTemplate = view.revisions.get(revisionId)!.taskTemplate;
  return contestedDataOf(spec, { Name: '', TaskTemplate }).includes(volume);
}

interface Writers {
  volume: string;
  writers: Readonly<Task>[];
  /** All nodes see the same files. */
  isRemote?: boolean;
}

/** Only local volumes have an index, so the others cost a search through all services. */
function writersByVolume(view: ClusterView, spec: ServiceSpec): Writers[] {
  const local = [...fixedVolumesOf(spec.TaskTemplate).keys()].map((volume) => ({
    volume,
    writers: tasksOf(
      view,
      servicesMounting(view, volume),
      (template) => fixedVolumesOf(template).get(volume) === true,
    ),
  }));
  const outside = sharableDataOf(spec)
    .filter(({ kind }) => kind !== 'volume')
    .map(({ kind, name: volume }) => ({
      volume,
      writers: tasksOf(
        view,
        [...view.services.all()].filter((each) => writes(each.spec, volume)),
        (TaskTemplate) => writes({ ...spec, TaskTemplate }, volume),
      ),
      isRemote: kind === 'shared',
    }));
  return [...local, ...outside];
}

/** Returns the running writers. Leaves out jobs, because a job may be meant to work beside its database. */
function tasksOf(
  view: ClusterView,
  services: readonly Readonly<Service>[],
  isWriter: (template: TaskSpec) => boolean,
): Readonly<Task>[] {
  return services
    .flatMap(({ id, spec }) => (isJob(spec) ? [] : view.tasksOfService(id)))
    .filter((task) => {
      const template = view.revisions.get(task.revisionId)?.taskTemplate;
      return isWanted(task) && task.status.state === 'running' && template && isWriter(template);
    });
}

/**
 * Finds the volumes that are declared exclusive and have several writers all the same. Admission only warns of most ways
 * to get there, and the stock CLI does not print every warning. Pure.
 */
import { isJob, isWanted, serviceLabels, settingsOf, type ClusterView, type Task } from '#libs/model';
import { fixedVolumesOf, servicesMounting } from '#libs/orchestrator';
import { aboutService, listed, problem, type Identified } from '#libs/status';

export function secondWriters(view: ClusterView): Identified[] {
  const reported = new Set<string>();
  return [...view.services.all()]
    .filter(({ spec }) => !isJob(spec) && settingsOf(spec).volumes.isExclusive)
    .flatMap(({ id, spec }) =>
      [...fixedVolumesOf(spec.TaskTemplate).keys()].flatMap((volume) => {
        const byNode = new Map<unknown, Readonly<Task>[]>();
        for (const task of writersOf(view, volume)) {
          if (!byNode.has(task.nodeId)) byNode.set(task.nodeId, []);
          byNode.get(task.nodeId)!.push(task);
        }
        const tasks = [...byNode.values()].find(
          (all) => all.length > 1 && all.some(({ serviceId }) => serviceId === id),
        );
        if (tasks === undefined || reported.has(volume)) return [];
        reported.add(volume);
        const names = [...new Set(tasks.map(({ serviceId }) => view.services.get(serviceId)!.spec.Name))];
        const found = problem(
          `${tasks.length} tasks of ${listed(names)} write to volume ${volume} at the same time, although ${spec.Name} declares it exclusive. That corrupts a database: keep one writer, or set ${serviceLabels.volumes.isExclusive.name}=false if sharing is safe.`,
          `docker service ps ${names.join(' ')}`,
        );
        return aboutService('writers', spec.Name, found, volume);
      }),
    );
}

/** A job works beside its database on purpose. */
function writersOf(view: ClusterView, volume: string): Readonly<Task>[] {
  return servicesMounting(view, volume)
    .flatMap(({ id, spec }) => (isJob(spec) ? [] : view.tasksOfService(id)))
    .filter((task) => {
      const template = view.revisions.get(task.revisionId)?.taskTemplate;
      return (
        isWanted(task) && task.status.state === 'running' && template && fixedVolumesOf(template).get(volume)
      );
    });
}

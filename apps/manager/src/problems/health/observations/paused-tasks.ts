/**
 * Finds the tasks that `docker pause` has frozen. The store still shows them as running, so this reads the nodes'
 * health reports. Pure.
 */
import { isWanted, type ClusterView, type GatheredHealth } from '#libs/model';
import { aboutService, onNode, problem, type Identified } from '#libs/status';

export function pausedTasks(view: ClusterView, nodes: Iterable<GatheredHealth>): Identified[] {
  return [...nodes].flatMap(({ id, health }) =>
    (health?.pausedTasks ?? []).flatMap((taskId) => {
      const [task, node] = [view.tasks.get(taskId), view.nodes.get(id)];
      const name = view.services.get(task?.serviceId ?? '')?.spec.Name;
      if (!name || !node || task?.nodeId !== id || !isWanted(task) || task.status.state !== 'running')
        return [];
      const found = problem(
        `A container of service ${name} is paused on ${node.description.hostname}, so it does no work.`,
        onNode(node.status, `docker unpause ${task.status.container?.id.slice(0, 12)}`),
      );
      return aboutService('paused', name, found);
    }),
  );
}

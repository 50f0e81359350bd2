/** Decides whether a task that runs on another node takes the record of its replica's data along. */
import { isJob, type ClusterView, type Node, type Service, type Task } from '#libs/model';
import { stableVersion } from '../rollouts/lookup.js';
import { latestRollout } from '../rollouts/record.js';
import { wasPrepared } from '../task-predicates.js';
import { TemplateComparison } from '../template.js';

/** True while a deployment may still fail the task's version or be undone, although its rollout has succeeded. */
export type AwaitsVerdict = (view: ClusterView, service: Readonly<Service>, task: Readonly<Task>) => boolean;

/**
 * The node of the replica's last task, if that had the same constraints. Until a move is recorded, only this shows where
 * the moved version has its data.
 */
export function movedNodeOf(
  view: ClusterView,
  { id, serviceId, revisionId, slot }: Pick<Task, 'id' | 'serviceId' | 'revisionId' | 'slot'>,
): Readonly<Node> | undefined {
  const [last] = view
    .tasksOfService(serviceId)
    .filter(
      (task) => task.id !== id && task.slot === slot && (wasPrepared(task) || task.status.state === 'failed'),
    )
    .toSorted((a, b) => b.createdAtMs - a.createdAtMs);
  const constraintsOf = (revision: string): string =>
    (view.revisions.get(revision)?.taskTemplate.Placement?.Constraints ?? []).join();
  const constraints = constraintsOf(revisionId);
  return last && constraints !== '' && constraints === constraintsOf(last.revisionId)
    ? view.nodes.get(last.nodeId ?? '')
    : undefined;
}

/** True while the task's version may still be rolled back. The stable version must then find its data again. */
export function isMoveUnproven(
  view: ClusterView,
  task: Readonly<Task>,
  awaitsVerdict: AwaitsVerdict,
): boolean {
  const service = view.services.get(task.serviceId);
  // A scheduled service is never proven.
  if (service === undefined || isJob(service.spec) || task.run !== undefined) return false;
  if (awaitsVerdict(view, service, task)) return true;
  // A rollback by hand may end the deployment. A move that was final before then has been recorded already.
  if (task.revisionId !== service.revisionId && latestRollout(service).kind === 'rollback') return true;
  const stable = stableVersion(service)?.revisionId ?? task.revisionId;
  // Dropping a constraint keeps the task, and proves it under another revision.
  const isKept =
    stable === service.revisionId && new TemplateComparison(view).runsButForConstraints(task, stable);
  return stable !== task.revisionId && !isKept;
}

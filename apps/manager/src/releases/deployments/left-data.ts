/** What becomes of a service whose data is on a node that cannot take its tasks. Pure. */
import { isWanted, type ClusterView, type Service, type Task } from '#libs/model';
import {
  dataNodesOf,
  dataWarningOf,
  fixedVolumesOf,
  isUnplaceable,
  mayRunUnseen,
  resolveNode,
} from '#libs/orchestrator';
import { runs } from './back-end-checks.js';
import type { Step } from './deployment-table.js';
import { servicesOf } from './route-outcome.js';

/** True if no task has a node, and the node of one of the service's volumes is not connected. */
export function awaitsDataNode(view: ClusterView, { id, spec }: Readonly<Service>): boolean {
  const tasks = view.tasksOfService(id).filter(isWanted);
  const nodes = [...fixedVolumesOf(spec.TaskTemplate).keys()]
    .flatMap((volume) => dataNodesOf(view, volume))
    .flatMap((node) => resolveNode(view, node) ?? []);
  return (
    tasks.length > 0 && tasks.every(isUnplaceable) && nodes.some(({ status }) => status.state !== 'ready')
  );
}

/** A replica whose volumes are not pinned starts elsewhere with empty ones. The result must say so. */
export function withLeftDataWarning(view: ClusterView, step: Step): Step {
  const [service] = step.hasWritten && !step.isJob ? servicesOf(view, [step]) : [];
  const tasks = service?.spec.Mode?.Replicated ? view.tasksOfService(service.id) : [];
  const holders = tasks.filter(({ status }) => status.container?.hasAnonymousVolumes);
  const hasFailed = ({ revisionId }: Readonly<Task>): boolean =>
    (service?.rollouts ?? []).some(
      ({ to, state }) => to.revisionId === revisionId && (state === 'failed' || state === 'rolled-back'),
    );
  const anonymous = (task: Readonly<Task>): string | undefined => {
    const ofSlot = holders
      .filter(({ slot }) => slot === task.slot)
      .toSorted((a, b) => b.createdAtMs - a.createdAtMs);
    const earlier = ofSlot.filter(({ revisionId }) => revisionId !== task.revisionId);
    // A replica that returns from a failed move has its data again.
    const hasReturned =
      ofSlot.slice(ofSlot.indexOf(earlier[0]!)).find((other) => !hasFailed(other))?.nodeId === task.nodeId;
    const left = earlier.find(
      (other, at) =>
        other.nodeId !== task.nodeId && ((at === 0 && !hasReturned) || mayRunUnseen(view, other)),
    );
    const node = holders.includes(task) ? view.nodes.get(left?.nodeId ?? '') : undefined;
    return (
      node && `it runs without the data of its anonymous volumes, which stays on ${node.description.hostname}`
    );
  };
  const found = tasks.filter(runs).flatMap((task) => dataWarningOf(view, task) ?? anonymous(task) ?? []);
  return found.length === 0 ? step : { ...step, warnings: [...(step.warnings ?? []), ...new Set(found)] };
}

/** A replica whose volumes are not pinned starts with empty ones if its node cannot take it. The result must say so. Pure. */
import type { ClusterView, Task } from '#libs/model';
import { dataWarningOf, mayRunUnseen } from '#libs/orchestrator';
import { runs } from './back-end-checks.js';
import type { Step } from './deployment-table.js';
import { servicesOf } from './route-outcome.js';

export function withLeftDataWarning(view: ClusterView, step: Step): Step {
  const [service] = step.hasWritten && !step.isJob ? servicesOf(view, [step]) : [];
  const tasks = service?.spec.Mode?.Replicated ? view.tasksOfService(service.id) : [];
  const holders = tasks.filter(({ status }) => status.container?.hasAnonymousVolumes);
  const anonymous = (task: Readonly<Task>): string | undefined => {
    const earlier = holders
      .filter((other) => other.slot === task.slot && other.revisionId !== task.revisionId)
      .toSorted((a, b) => b.createdAtMs - a.createdAtMs);
    const left = earlier.find(
      (other, at) => other.nodeId !== task.nodeId && (at === 0 || mayRunUnseen(view, other)),
    );
    const node = holders.includes(task) ? view.nodes.get(left?.nodeId ?? '') : undefined;
    return (
      node && `it runs without the data of its anonymous volumes, which stays on ${node.description.hostname}`
    );
  };
  const found = tasks.filter(runs).flatMap((task) => dataWarningOf(view, task) ?? anonymous(task) ?? []);
  return found.length === 0 ? step : { ...step, warnings: [...(step.warnings ?? []), ...new Set(found)] };
}

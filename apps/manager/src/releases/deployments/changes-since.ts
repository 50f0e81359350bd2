/** A deployment's record never changes, so this says where the stack no longer is what the record shows. Pure. */
import { isWanted, wantedReplicas, type ClusterView } from '#libs/model';
import { isScheduled } from '#libs/orchestrator';
import { historyOf, type Deployment } from './deployment-table.js';
import { hasCompletedTask } from './judge-service.js';
import { isSameSpec, runsOnce } from './stack-content.js';

/** Empty unless the deployment is the stack's latest, and has succeeded. */
export function changesSince(view: ClusterView, row: Readonly<Deployment>): string[] {
  if (row.state !== 'succeeded' || historyOf(view, row.stack).at(-1)?.number !== row.number) return [];
  return row.content.services.flatMap(({ spec }) => {
    const { Name: name } = spec;
    if (runsOnce(view, spec) || !row.steps.some((step) => step.kind === 'service' && step.name === name))
      return [];
    const live = view.serviceByName(name);
    if (live === undefined) return `Service ${name} has been removed.`;
    const tasks = view.tasksOfService(live.id).filter(isWanted);
    const running = tasks.filter(({ status }) => status.state === 'running').length;
    const wanted = wantedReplicas(live) ?? new Set(tasks.map(({ nodeId }) => nodeId)).size;
    const isAtRest = isScheduled(view, live) || (tasks.length === 0 && hasCompletedTask(view, live));
    return [
      ...(isSameSpec(view, live.spec, spec) ? [] : [`Service ${name} has been changed by other means.`]),
      ...(running >= wanted || isAtRest
        ? []
        : [`Service ${name} now has ${running}/${wanted} running. See "enxame why ${name}".`]),
    ];
  });
}

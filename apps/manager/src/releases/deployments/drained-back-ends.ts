/**
 * Callers keep their connections to a back end's old tasks for as long as those drain. Until then, the requests that a
 * site answers say nothing about the back end's new version. Pure.
 */
import { isWanted, type ClusterView, type Task } from '#libs/model';
import type { Step } from './deployment-table.js';
import { isRouted, servicesOf } from './route-outcome.js';
import { calls } from './service-calls.js';

/** A grace period may be much longer. */
const drainMsMax = 60_000;

function replacedTasksOf(view: ClusterView, steps: readonly Step[]): Readonly<Task>[] {
  const all = servicesOf(view, steps);
  const updated = steps.filter(
    ({ hasWritten, isJob, action }) => hasWritten && !isJob && action === 'update',
  );
  return servicesOf(view, updated)
    .filter((service) => !isRouted(view, service))
    .filter(
      ({ spec }) =>
        steps.some(({ after = [] }) => after.some(({ name }) => name === spec.Name)) ||
        all.some((caller) => calls(view, caller.spec, spec)),
    )
    .flatMap(({ id, revisionId }) =>
      view.tasksOfService(id).filter((task) => !isWanted(task) && task.revisionId !== revisionId),
    );
}

export const hasDrainingBackEnd = (view: ClusterView, steps: readonly Step[], nowMs: number): boolean =>
  replacedTasksOf(view, steps).some(
    ({ status, updatedAtMs }) => status.state === 'running' && Math.abs(nowMs - updatedAtMs) < drainMsMax,
  );

export const hasDrainedSince = (view: ClusterView, steps: readonly Step[], sinceMs: number): boolean =>
  replacedTasksOf(view, steps).some(({ updatedAtMs }) => updatedAtMs > sinceMs);

/**
 * Callers keep their connections to a back end's old tasks for as long as those drain. Until then, the requests that a
 * site answers say nothing about the back end's new version, or about doing without it. Pure.
 */
import { isWanted, wantedReplicas, type ClusterView, type ServiceId, type Task } from '#libs/model';
import { hasRoute } from '#libs/compose/changes';
import type { Step } from './deployment-table.js';
import { servicesOf } from './route-outcome.js';
import { calls } from './service-calls.js';

/** A grace period may be much longer. */
const drainMsMax = 60_000;

/** The tasks that the steps have replaced, stopped or removed, and that another service may have called. */
export function replacedTasksOf(view: ClusterView, steps: readonly Step[]): Readonly<Task>[] {
  const callers = servicesOf(view, steps);
  const mayBeCalled = ({ revisionId, status }: Readonly<Task>): boolean => {
    const revision = view.revisions.get(revisionId);
    if (revision === undefined) return false;
    const { serviceName: Name, serviceLabels: Labels, taskTemplate: TaskTemplate } = revision;
    const spec = { Name, Labels, TaskTemplate };
    return (
      steps.some(({ after = [] }) => after.some(({ name }) => name === Name)) ||
      callers.some((caller) => calls(view, caller.spec, spec)) ||
      // A caller may have the address in its image.
      (!hasRoute(spec) && Boolean(status.container?.exposedPorts?.length))
    );
  };
  return steps
    .filter(({ kind, hasWritten, isJob }) => kind === 'service' && hasWritten && !isJob)
    .flatMap(({ objectId = '' }) => {
      const live = view.services.get(objectId);
      const staying = live && wantedReplicas(live) !== 0 ? live.revisionId : undefined;
      const old = view
        .tasksOfService(objectId as ServiceId)
        .filter((task) => !isWanted(task) && task.revisionId !== staying);
      const sample = old.find(({ status }) => status.state === 'running') ?? old.at(-1);
      return sample && mayBeCalled(sample) ? old : [];
    });
}

/** `witnesses` are the steps whose services' answers count as evidence. */
export const hasDrainingBackEnd = (
  view: ClusterView,
  steps: readonly Step[],
  witnesses: readonly Step[],
  nowMs: number,
): boolean =>
  replacedTasksOf(view, steps).some(
    ({ serviceId, status, updatedAtMs }) =>
      status.state === 'running' &&
      Math.abs(nowMs - updatedAtMs) < drainMsMax &&
      witnesses.some(({ objectId }) => objectId !== serviceId),
  );

export const hasDrainedSince = (view: ClusterView, steps: readonly Step[], sinceMs: number): boolean =>
  replacedTasksOf(view, steps).some(({ updatedAtMs }) => updatedAtMs > sinceMs);

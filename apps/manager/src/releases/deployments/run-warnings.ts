/** Warns a deployment's step of a program that runs more than once, or whose run was cut short. Pure. */
import { isJob, isWanted, type ClusterView } from '#libs/model';
import { exitsOnPurpose, hasLostLease, isScheduled, mayRunUnseen, wasInterrupted } from '#libs/orchestrator';
import type { Step } from './deployment-table.js';
import { hasCompletedTask } from './judge-service.js';
import { withWarnings } from './step-outcome.js';

/**
 * Warns about a service that exits with code 0 and is restarted. Compose would leave it stopped, and the Compose file
 * does not show that the program exits.
 */
export function withRerunWarning(view: ClusterView, step: Step): Step {
  const service = view.services.get(step.objectId ?? '');
  const warning =
    'it exited with code 0 and, unlike in Compose, starts again each time. Set restart: "no" to run it once, or restart: always to confirm';
  if (service === undefined || service.spec.TaskTemplate.RestartPolicy || exitsOnPurpose(service.spec))
    return step;
  // Skip a program with a health check: it is a server that has only been restarted.
  if (service.spec.TaskTemplate.ContainerSpec?.Healthcheck !== undefined) return step;
  if (isJob(service.spec) || isScheduled(view, service) || step.warnings?.includes(warning)) return step;
  return hasCompletedTask(view, service) ? withWarnings(step, warning) : step;
}

/** Warns if a job's run was cut short. Its restart policy may retry it, and on a node that is down it may still run. */
export function withInterruptionWarning(view: ClusterView, step: Step): Step {
  const job = step.isJob && step.hasWritten ? view.services.get(step.objectId ?? '') : undefined;
  const cut = (job ? view.tasksOfService(job.id) : []).find(
    (task) =>
      task.revisionId === job?.revisionId &&
      (wasInterrupted(task) || hasLostLease(task) || (!isWanted(task) && mayRunUnseen(view, task))),
  );
  if (cut === undefined) return step;
  const node = view.nodes.get(cut.nodeId ?? '');
  const place = node?.description.hostname ?? 'its node';
  const warning = mayRunUnseen(view, cut)
    ? `it may still be running on ${place}, which is down. It is stopped when that node returns, and no deployment runs it again until then`
    : `it was stopped in the middle of its run on ${place}. What it had changed by then stays`;
  return step.warnings?.includes(warning) ? step : withWarnings(step, warning);
}

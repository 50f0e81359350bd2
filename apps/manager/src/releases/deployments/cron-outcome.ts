/** Reports a scheduled service's failed runs. Its version has normally not run yet when its deployment ends. Pure. */
import { stackLabel, type ClusterView, type Service } from '#libs/model';
import { cronPauses, cronRuns, currentTasksOf, isScheduled, runId, runsOf } from '#libs/orchestrator';
import { failuresInRow } from '../../scheduling/cron/schedule-health.js';
import { historyOf, type Step } from './deployment-table.js';
import { withWarnings } from './step-outcome.js';

/**
 * Warns if the version has failed runs and no successful one. That fails no deployment, because a run may fail for a
 * migration that is still under way, or for a cause that the earlier version had too.
 */
export function withFailedRuns(view: ClusterView, step: Step): Step {
  const service = view.services.get(step.objectId ?? '');
  if (step.stage !== 'services' || service === undefined || !isScheduled(view, service)) return step;
  const states = currentTasksOf(view, service).map(
    ({ run }) => cronRuns.rows(view).get(runId(service.id, run ?? 0))?.state,
  );
  if (!states.includes('failed') || states.includes('succeeded')) return step;
  return withWarnings(step, `its recent runs have all failed. See "enxame logs ${step.name}"`);
}

/** True if two runs in a row have failed since the service's last change. A pause ends the report. */
export function keepsFailingRuns(view: ClusterView, service: Readonly<Service>): boolean {
  const { id, revisionId, spec } = service;
  if (cronPauses.rows(view).get(id) !== undefined) return false;
  // Also count from the last deployment's change: a rollback reuses an old revision, and a restore changes the data.
  const changing = historyOf(view, spec.Labels?.[stackLabel] ?? '').findLast(
    ({ steps, data }) =>
      data?.action === 'restore' || steps.some(({ objectId, hasWritten }) => hasWritten && objectId === id),
  );
  const from = Math.max(changing?.version ?? 0, view.revisions.get(revisionId)?.version ?? 0);
  const foreign = view.tasksOfService(id).flatMap((task) => (task.revisionId === revisionId ? [] : task.run));
  return (
    failuresInRow(runsOf(view, id)).filter(
      ({ version, number }) => version > from && !foreign.includes(number),
    ).length > 1
  );
}

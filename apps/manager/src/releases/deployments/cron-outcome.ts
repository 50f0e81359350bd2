/** A scheduled service is normally untried when its deployment ends. If its version has run by then, that is told. Pure. */
import type { ClusterView, Service } from '#libs/model';
import { cronPauses, cronRuns, isScheduled, runId, runsOf } from '#libs/orchestrator';
import { failuresInRow } from '../../scheduling/cron/schedule-health.js';
import type { Step } from './deployment-table.js';

/**
 * Warns if the version has failed runs and no successful one. That fails no deployment, because a run may fail for a
 * migration that is still under way, or for a cause that the earlier version had too.
 */
export function withFailedRuns(view: ClusterView, step: Step): Step {
  const service = view.services.get(step.objectId ?? '');
  if (step.stage !== 'services' || service === undefined || !isScheduled(view, service)) return step;
  const states = view
    .tasksOfService(service.id)
    .filter(({ revisionId }) => revisionId === service.revisionId)
    .map(({ run }) => cronRuns.rows(view).get(runId(service.id, run ?? 0))?.state);
  if (!states.includes('failed') || states.includes('succeeded')) return step;
  const warning = `its recent runs have all failed. See "enxame logs ${step.name}"`;
  return { ...step, warnings: [...(step.warnings ?? []), warning] };
}

/** True if two runs in a row have failed since that log index and the service's last change. A pause ends the report. */
export function keepsFailingRuns(view: ClusterView, service: Readonly<Service>, sinceIndex: number): boolean {
  if (cronPauses.rows(view).get(service.id) !== undefined) return false;
  const from = Math.max(sinceIndex, view.revisions.get(service.revisionId)?.version ?? 0);
  return failuresInRow(runsOf(view, service.id)).filter(({ version }) => version > from).length > 1;
}

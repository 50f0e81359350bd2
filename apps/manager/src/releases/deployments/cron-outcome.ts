/** A scheduled service is normally untried when its deployment ends. If it has run by then, the runs count. Pure. */
import type { ClusterView } from '#libs/model';
import { cronRuns, isScheduled, runId } from '#libs/orchestrator';
import { historyOf, type Deployment, type Step } from './deployment-table.js';

/**
 * Fails the step if its version has failed runs and no successful one. A version that an earlier deployment has accepted
 * only gets a warning, so that last night's failure does not block today's release.
 */
export function withFailedRuns(
  view: ClusterView,
  { stack, number, kind }: Readonly<Deployment>,
  step: Step,
): Step {
  const service = view.services.get(step.objectId ?? '');
  if (step.stage !== 'services' || step.state !== 'done' || !service || !isScheduled(view, service))
    return step;
  const states = view
    .tasksOfService(service.id)
    .filter(
      ({ revisionId, status }) =>
        revisionId === service.revisionId && ['complete', 'failed', 'rejected'].includes(status.state),
    )
    .map(({ run }) => cronRuns.rows(view).get(runId(service.id, run ?? 0))?.state);
  if (!states.includes('failed') || states.includes('succeeded')) return step;
  const text = `its recent runs have all failed. See "enxame logs ${step.name}"`;
  const before = historyOf(view, stack).findLast((row) => row.number < number);
  const hasFailedBefore = before?.steps.some(({ name, state }) => name === step.name && state === 'failed');
  if (kind === 'deploy' && (step.hasWritten || hasFailedBefore)) return { ...step, state: 'failed', text };
  return step.warnings?.includes(text) ? step : { ...step, warnings: [...(step.warnings ?? []), text] };
}

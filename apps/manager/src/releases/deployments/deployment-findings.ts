/** Reports failed deployments for `enxame status` and the alerts. Pure. */
import type { ClusterView } from '#libs/model';
import { lostVolumes } from '#libs/orchestrator';
import { about, problem, type Identified } from '#libs/status';
import { finishCommand } from './data-undo.js';
import { historyOf, latestDeployments } from './deployment-table.js';
import { failureOf } from './describe-deployment.js';
import { isSameContent, servicesOf } from './stack-content.js';

/** A failed deployment is a problem until somebody deploys or undoes the stack, or updates one of its services by other means. */
export function deploymentFindings(view: ClusterView): Identified[] {
  return latestDeployments(view).flatMap((row) => {
    if (row.state !== 'failed') return [];
    const { stack, steps } = row;
    const services = servicesOf(view, stack);
    const isTakenOver = services.some(
      ({ revisionId }) => (view.revisions.get(revisionId)?.version ?? 0) > row.version,
    );
    if (services.length === 0 || isTakenOver) return [];
    if (row.data?.volumes.some(({ name }) => lostVolumes.rows(view).get(name)?.command)) {
      const found = problem(failureOf(row), `${finishCommand(row)}   # to finish it`);
      const details = ['The data may be partly restored, so the tasks that mount it stay stopped.'];
      return about('deployment', { type: 'stack', name: stack }, { ...found, details, stack });
    }
    // If the version that an undo restored has failed itself, repeating that undo cannot help.
    const failedTarget = steps.some(({ hasWritten }) => hasWritten) ? row.restores : undefined;
    const history = historyOf(view, stack);
    const failedContent = history.find(({ number }) => number === failedTarget)?.content;
    const other = history.findLast(
      ({ state, content }) =>
        state === 'succeeded' && !(failedContent && isSameContent(view, content, failedContent)),
    );
    const undo = `enxame stack undo ${stack}${failedContent ? ` --to ${other?.number}` : ''}`;
    const found = problem(
      failureOf(row),
      `enxame stack status ${stack}`,
      ...(other ? [`${undo}   # to return to the last version that succeeded`] : []),
    );
    const changed = steps.filter(({ state, hasWritten }) => state === 'done' && hasWritten);
    const details =
      changed.length === 0 ? [] : [`Already changed: ${changed.map(({ name }) => name).join(', ')}.`];
    return about('deployment', { type: 'stack', name: stack }, { ...found, details, stack });
  });
}

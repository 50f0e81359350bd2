/** Reports failed deployments for `enxame status` and the alerts. Pure. */
import type { ClusterView } from '#libs/model';
import { lostVolumes } from '#libs/orchestrator';
import { about, problem, type Identified } from '#libs/status';
import { finishCommand, hasOwnSnapshot } from './data-undo.js';
import { historyOf, latestDeployments, type Deployment } from './deployment-table.js';
import { failureOf } from './describe-deployment.js';
import { restoredDataAdvice } from './restored-data.js';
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
    const found = problem(failureOf(row), `enxame stack status ${stack}`, ...undoAdvice(view, row));
    const changed = steps.filter(({ state, hasWritten }) => state === 'done' && hasWritten);
    const details = [
      ...(changed.length === 0 ? [] : [`Already changed: ${changed.map(({ name }) => name).join(', ')}.`]),
      ...restoredDataAdvice(view, row),
    ];
    return about('deployment', { type: 'stack', name: stack }, { ...found, details, stack });
  });
}

/** After an undo with data, never suggests one without: that would run a version on another version's data. */
function undoAdvice(view: ClusterView, row: Readonly<Deployment>): string[] {
  const { stack, steps, restores } = row;
  const history = historyOf(view, stack);
  // A repeated undo has no data step if an earlier one has restored the data.
  const tries = history.slice(history.findLastIndex((each) => each.restores !== restores) + 1);
  const isWithData = tries.some(
    ({ number, data }) => data?.action === 'restore' && (number === row.number || data.state === 'done'),
  );
  // If the version that an undo restored has failed itself, repeating that undo cannot help.
  const failedTarget = steps.some(({ hasWritten }) => hasWritten) ? restores : undefined;
  const failedContent = history.find(({ number }) => number === failedTarget)?.content;
  if (isWithData && !failedContent) return [`${finishCommand(row)}   # to try again`];
  const other = history.findLast(
    ({ state, content }) =>
      state === 'succeeded' && !(failedContent && isSameContent(view, content, failedContent)),
  );
  if (other === undefined || (isWithData && !hasOwnSnapshot(view, stack, other.number))) return [];
  const options = `${failedContent ? ` --to ${other.number}` : ''}${isWithData ? ' --with-data' : ''}`;
  return [`enxame stack undo ${stack}${options}   # to return to the last version that succeeded`];
}

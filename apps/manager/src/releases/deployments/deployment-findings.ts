/** Reports failed deployments, and undos that keep services stopped, for `enxame status` and the alerts. Pure. */
import type { ClusterView } from '#libs/model';
import { dataNodesOf, lostVolumes, resolveNode } from '#libs/orchestrator';
import { about, problem, type Identified } from '#libs/status';
import { finishCommand, hasOwnSnapshot, mustFinish } from './data-undo.js';
import { historyOf, latestDeployments, type Deployment } from './deployment-table.js';
import { failureOf } from './describe-deployment.js';
import { restoredDataAdvice } from './restored-data.js';
import { isSameContent, servicesOf } from './stack-content.js';

/** An undo that stops its services for a moment is no problem. */
const stalledMs = 15_000;

/** A failed deployment is a problem until somebody deploys or undoes the stack, or updates one of its services by other means. */
export function deploymentFindings(view: ClusterView, nowMs: number): Identified[] {
  return latestDeployments(view).flatMap((row) => {
    if (row.state === 'running') return stalledUndo(view, row, nowMs);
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

/** The other problems of such a stack suggest repairing a node, although cancelling ends the outage at once. */
function stalledUndo(view: ClusterView, row: Readonly<Deployment>, nowMs: number): Identified[] {
  const { stack, number, data, cancel, updatedAtMs } = row;
  if (data?.state !== 'running' || !data.isStopping || data.stops.length === 0 || cancel) return [];
  const places = data.volumes
    .flatMap(({ name, isRestored }) => (isRestored ? [] : dataNodesOf(view, name)))
    .map((node) => resolveNode(view, node));
  const away = [
    ...new Set(
      places.flatMap((node) => (node && node.status.state !== 'ready' ? node.description.hostname : [])),
    ),
  ];
  if (away.length === 0 && nowMs - updatedAtMs < stalledMs) return [];
  const cause = away.length > 0 ? `waits for ${away.join(', ')} to answer` : `has not finished: ${data.text}`;
  const found = problem(
    `Deployment ${number} of ${stack}, an undo with data, keeps ${data.stops.join(', ')} stopped, and ${cause}.`,
    ...(mustFinish(row)
      ? []
      : [`enxame stack cancel ${stack}   # to start them again, with their data unchanged`]),
    `enxame stack status ${stack}`,
  );
  const details = mustFinish(row) ? ['It has begun to replace the data, so it cannot be cancelled.'] : [];
  return [about('undo', { type: 'stack', name: stack }, { ...found, details, stack })];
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

/** Reports failed deployments, lost migrations, and undos that keep services stopped, for `enxame status` and the alerts. Pure. */
import type { ClusterView } from '#libs/model';
import { dataNodesOf, lostVolumes, promotions, resolveNode } from '#libs/orchestrator';
import { about, problem, type Identified } from '#libs/status';
import { whyRestoreIsLost } from '../../data/standbys/lost-restores.js';
import { whyWorkIsLost } from '../../data/standbys/lost-work.js';
import { finishCommand, hasOwnSnapshot, mustFinish } from './data-undo.js';
import {
  historyOf,
  isUndoneJob,
  lastRelease,
  latestDeployments,
  type Deployment,
} from './deployment-table.js';
import { failureOf } from './describe-deployment.js';
import { restoredDataAdvice } from './restored-data.js';
import { isSameContent, isSameSpec, servicesOf } from './stack-content.js';
import { originOf } from './upgraded-data.js';

/** An undo is reported only once it has kept its services stopped for this long. */
const stalledMs = 15_000;

export function deploymentFindings(view: ClusterView, nowMs: number): Identified[] {
  return [
    ...failures(view, nowMs),
    ...latestDeployments(view).flatMap((row) => [...lostMigrations(view, row), ...lostRestore(view, row)]),
  ];
}

/** A problem until the data is restored again, or a deployment succeeds on it. */
function lostRestore(view: ClusterView, { stack }: Readonly<Deployment>): Identified[] {
  const undo = historyOf(view, stack).findLast(
    ({ kind, state, data }) =>
      (kind === 'deploy' && state === 'succeeded') || (data?.action === 'restore' && data.state === 'done'),
  );
  const cause = undo && whyRestoreIsLost(view, undo);
  if (undo === undefined || cause === undefined || servicesOf(view, stack).length === 0) return [];
  const found = problem(
    `The data of stack ${stack} may no longer be that of deployment ${undo.restores}: ${cause}.`,
    `${finishCommand(undo)}   # to restore it again`,
  );
  return [about('lost-restore', { type: 'stack', name: stack }, { ...found, stack })];
}

/** A problem until the job has run again, or an undo has returned to a version that does not need it. */
function lostMigrations(view: ClusterView, { stack }: Readonly<Deployment>): Identified[] {
  if (promotions.rows(view).size === 0) return [];
  const released = lastRelease(view, stack)?.content.services;
  return servicesOf(view, stack).flatMap((job) => {
    const { Name: name } = job.spec;
    const cause = whyWorkIsLost(view, job);
    if (cause === undefined) return [];
    const isReleased = released?.some(({ spec }) => spec.Name === name && isSameSpec(view, job.spec, spec));
    if (isUndoneJob(view, job) && !isReleased) return [];
    const found = problem(
      `The migration or other work of job ${name} may be missing: ${cause}. Deploying ${stack} again runs the job again.`,
      `enxame deploy -p ${stack}   # with the stack's Compose file`,
    );
    return about('lost-job', { type: 'stack', name: stack }, { ...found, stack }, name);
  });
}

/** A failed deployment is a problem until somebody deploys or undoes the stack, or updates one of its services by other means. */
function failures(view: ClusterView, nowMs: number): Identified[] {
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

/** Suggests cancelling a stalled undo, which ends the outage at once. The stack's other problems suggest repairing a node. */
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

const hasMigratedSince = (history: readonly Readonly<Deployment>[], number: number): boolean =>
  history.some(
    (row) => row.number > number && row.steps.some(({ isJob, hasWritten }) => isJob && hasWritten),
  );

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
  const hasTried =
    steps.some(({ hasWritten }) => hasWritten) ||
    (!isWithData && steps.every(({ action }) => action === 'keep'));
  const failedTarget = hasTried ? restores : undefined;
  // Suggest no older version after a migration, because it would fit the data no better.
  if (failedTarget !== undefined && !isWithData && hasMigratedSince(history, failedTarget))
    return hasOwnSnapshot(view, stack, failedTarget)
      ? [`${finishCommand(row)}   # to bring its data back too`]
      : [];
  const failedContent = history.find(({ number }) => number === failedTarget)?.content;
  if (isWithData && !failedContent) return [`${finishCommand(row)}   # to try again`];
  const isFailedVersion = ({ number, content }: Readonly<Deployment>): boolean =>
    failedContent !== undefined &&
    (originOf(history, number) === originOf(history, failedTarget!) ||
      isSameContent(view, content, failedContent));
  const lastSuccess = history.findLast(({ state }) => state === 'succeeded')?.number ?? 0;
  const other = history.findLast(
    (each) =>
      each.state === 'succeeded' &&
      // Skip later releases, because somebody had a reason to undo them.
      originOf(history, each.number) <= originOf(history, lastSuccess) &&
      !isFailedVersion(each),
  );
  if (other === undefined || (isWithData && !hasOwnSnapshot(view, stack, other.number))) return [];
  // Suggest nothing if the stack already runs that version, because an undo would leave it.
  if (!failedContent && other === history.at(-2) && steps.every(({ action }) => action === 'keep')) return [];
  const options = `${failedContent ? ` --to ${other.number}` : ''}${isWithData ? ' --with-data' : ''}`;
  const hasMigrated = hasMigratedSince(history, other.number);
  return [
    `enxame stack undo ${stack}${options}   # to return to the last version that succeeded`,
    ...(hasMigrated && !isWithData && hasOwnSnapshot(view, stack, other.number)
      ? [
          `${finishCommand({ stack, restores: other.number })}   # if that version does not fit the migrated data; sets later writes aside`,
        ]
      : []),
  ];
}

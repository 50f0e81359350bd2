/** What the result of a deployment adds to its steps. Pure. */
import { replicasMaxOf } from '#libs/compose/changes';
import { canScaleToZero, isWanted, type ClusterView } from '#libs/model';
import { findRollout, isScheduled, latestRollout } from '#libs/orchestrator';
import type { Deployment, Step } from './deployment-table.js';
import { isUp, nodesLeftBehind } from './judge-service.js';
import { servicesOf } from './route-outcome.js';
import { runsOnce } from './stack-content.js';

/** Lists what a successful deployment has not shown to work. The result then does not say "is up". */
export function unconfirmedParts(
  view: ClusterView,
  { kind, content }: Readonly<Deployment>,
  steps: readonly Step[],
): string[] {
  const included = new Set(steps.map(({ name }) => name));
  const leftOut = (kind === 'deploy' ? content.services : []).flatMap(({ spec: { Name } }) => {
    const service = included.has(Name) ? undefined : view.serviceByName(Name);
    return service && !runsOnce(view, service.spec) && !isUp(view, service) ? Name : [];
  });
  const own = steps.filter(({ stage }) => stage === 'services');
  const services = servicesOf(view, own);
  const hasNotRun =
    own.some(({ hasWritten }) => hasWritten) &&
    services.every((service) => isScheduled(view, service) || latestRollout(service).state === 'untried');
  const stopped = services.filter(
    (service) =>
      latestRollout(service).state === 'untried' &&
      !isScheduled(view, service) &&
      !canScaleToZero(service.spec) &&
      replicasMaxOf(service.spec) > 0 &&
      !view.tasksOfService(service.id).some(isWanted),
  );
  return [
    ...(hasNotRun ? ['no service has a task to run yet'] : []),
    ...stopped.map((service) => `${service.spec.Name} has no task: ${latestRollout(service).reason}`),
    ...services.flatMap((service) =>
      nodesLeftBehind(view, service).map(
        ({ description }) => `${service.spec.Name} keeps its old version on ${description.hostname}`,
      ),
    ),
    ...leftOut.map((name) => `${name} is not in this deployment, and is not up. See "enxame why ${name}"`),
  ];
}

/** For a deployment that has failed or was cancelled, and is not undone. */
export const leftoverNotes = (deployment: Readonly<Deployment>, steps: readonly Step[]): string[] => [
  ...steps.flatMap(({ name, stage, state, keepsSites, hasWritten }) => {
    if (keepsSites && state === 'done') return `Service ${name} keeps its earlier routes.`;
    if (stage === 'make-way' && hasWritten && deployment.kind === 'deploy')
      return `Service ${name} has made way for another service. An undo brings it back.`;
    // After a migration, the version that waits may be the only one that works.
    return state === 'waiting'
      ? `The new version of ${name} still waits. If it works, run "enxame rollout promote ${name}" and deploy again.`
      : [];
  }),
  ...leftBehindNotes(deployment, steps),
];

/** Advises deploying again if a job ran for a version that did not go live. An undo would only bring back more old code. */
function leftBehindNotes({ kind }: Readonly<Deployment>, steps: readonly Step[]): string[] {
  const hasRun = (name: string): boolean =>
    steps.some((step) => step.name === name && step.isJob && step.hasWritten && step.state === 'done');
  const isLeftBehind = ({ action, state, isJob, isOverridden, outcome, after = [] }: Step): boolean =>
    action === 'update' &&
    !isJob &&
    !isOverridden &&
    !outcome?.isWarning &&
    ['rolled-back', 'cancelled', 'queued'].includes(state) &&
    after.some(({ name }) => hasRun(name));
  const names = kind === 'deploy' ? steps.filter(isLeftBehind).map(({ name }) => name) : [];
  return names.length === 0
    ? []
    : [
        `A job has run for the new version of ${names.join(', ')}, which did not go live. If the old version no longer fits the data, deploy again: an undo without data cannot help.`,
      ];
}

/** Suggests `--allow-errors` if requests or checks caused the failure. */
export function causeNotes(view: ClusterView, deployment: Readonly<Deployment>): string[] {
  const codes = deployment.steps.map(
    ({ rolloutId = '', hasWritten }) => hasWritten && findRollout(view, rolloutId)?.code,
  );
  return codes.includes('requests') || codes.includes('check')
    ? ['If the errors are intended, as for a maintenance page, add --allow-errors.']
    : [];
}

/**
 * A canary or blue-green rollout only compares its two versions. These rules notice that the rest of the deployment,
 * such as a migration or a back end, has broken what the visitors get meanwhile. Pure.
 */
import { serviceLabels, wantedReplicas, type ClusterView, type ServiceSpec } from '#libs/model';
import { endedByItself, hasLostLease, isScheduled, latestRollout, rolloutWaitOf } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { historyOf, type DeployedService, type Deployment, type Step } from './deployment-table.js';
import { doubtAbout, keepsCrashing, replicasOf } from './final-verdict.js';
import type { Verdict } from './judge-service.js';
import { lostRequests } from './missing-pages.js';
import { completionOf } from './one-off-services.js';
import { requestFailure, uncountedRequests, type RequestInput } from './request-outcome.js';
import {
  countMin,
  hasRecovered,
  hasSuccess,
  keepsFailing,
  shares,
  whyBroken,
  whyHanging,
} from './request-shares.js';
import { routeFailure, servicesOf, type RouteFailure } from './route-outcome.js';

/** As long as an unchanged service gets to recover. */
const recoveryMs = 45_000;

/**
 * For a deployment that is about to wait for a promotion, which its command reports as a success. Later errors do not
 * fail it: they may come from maintenance, and nobody would be watching the automatic undo.
 */
export function failureBeforePromotion(
  input: RequestInput,
  { stack }: Readonly<Deployment>,
  steps: readonly Step[],
  sinceMs: number | undefined,
): RouteFailure | undefined {
  const { view } = input;
  const history = historyOf(view, stack);
  const attempts = history.slice(history.findLastIndex(({ state }) => state === 'succeeded') + 1);
  const written = attempts.flatMap((row) => row.steps.filter(({ hasWritten }) => hasWritten));
  const live = steps.filter(
    ({ state, name }) => state === 'done' && written.some((each) => each.name === name),
  );
  if (live.length === 0) return undefined;
  // What still serves its old version is judged like an unchanged service.
  const served = steps.map((step): Step => {
    const { hasWritten: _hasWritten, ...unchanged } = step;
    return step.state === 'done' ? step : unchanged;
  });
  const failure =
    routeFailure(view, live) ??
    crashSince(view, steps, live) ??
    requestFailure(input, served, sinceMs) ??
    uncountedRequests(input, served, sinceMs);
  if (failure === undefined) return undefined;
  const waiting = steps.filter(({ state }) => state === 'waiting');
  const migrations = live.filter(({ isJob, name }) => isJob || completionOf(view, name).completedProgram);
  const mayWork = servicesOf(view, waiting).some((service) => {
    const { current = [] } = input.requests?.of(view, service, input.nowMs) ?? {};
    // Without requests to tell, any service that has changed is as likely a cause, and an undo would cure that.
    return current.length > 0 ? hasRecovered(current) : migrations.length === live.length;
  });
  const isOnlyWayOut = migrations.length > 0 && mayWork;
  return {
    ...failure,
    reason: `before the promotion of ${waiting[0]!.name}, ${failure.reason}`,
    ...(isOnlyWayOut && { whyNoUndo: 'the data stays migrated, and may fit only the new version' }),
  };
}

/** What is wrong now, while a deployment waits for its promotion. It is only reported, and has no figures that would change. */
export function troubleWhileWaiting(
  { view, nowMs, requests }: RequestInput,
  steps: readonly Step[],
  earlier: string | undefined,
): string | undefined {
  for (const step of steps) {
    if (step.stage !== 'services' || step.isJob) continue;
    const service = view.serviceByName(step.name);
    if (service === undefined && step.objectId !== undefined) return `service ${step.name} has been removed`;
    if (service === undefined || wantedReplicas(service) === 0 || isScheduled(view, service)) continue;
    const advice = `See "enxame why ${step.name}"`;
    if (keepsCrashing(view, service, step.doneAtIndex ?? 0, nowMs))
      return `service ${step.name} keeps crashing. ${advice}`;
    if (replicasOf(view, service).running === 0 && doubtAbout(view, service, Infinity) !== undefined)
      return `service ${step.name} has no running task. ${advice}`;
    const counted = requests?.of(view, service, nowMs);
    if (counted === undefined) continue;
    const failing = `the latest requests to service ${step.name} have failed. ${advice}`;
    // A new leader has no counts, which does not show that the errors are over.
    const isUnrefuted = earlier === failing && !hasSuccess(counted.recent);
    const isLost = lostRequests(view, service, counted, 'end') >= countMin;
    if (keepsFailing(counted.recent) || isUnrefuted || isLost || whyHanging(service, counted, counted.recent))
      return failing;
  }
  return undefined;
}

/** Finds an old version that has crashed after all of the `live` changes had proven themselves. */
function crashSince(
  view: ClusterView,
  steps: readonly Step[],
  live: readonly Step[],
): RouteFailure | undefined {
  const index = Math.max(...servicesOf(view, live).map(({ version }) => version));
  const crashing = servicesOf(
    view,
    steps.filter(({ state, isJob }) => state !== 'done' && !isJob),
  ).find(({ id, stableRevisionId }) => {
    const crashes = view
      .tasksOfService(id)
      .filter(
        (task) =>
          task.revisionId === stableRevisionId && task.run === undefined && task.status.state === 'failed',
      )
      .filter((task) => endedByItself(task) && !hasLostLease(task));
    // One crash may be a lost connection to a dependency that was restarted.
    return crashes.some(({ version, cause }) => version > index && cause === 'restart');
  });
  const name = crashing?.spec.Name;
  return (
    crashing && {
      reason: `the old version of service ${name} keeps crashing. See "enxame logs ${name}"`,
      waitMs: 0,
    }
  );
}

/** If both versions fail, their comparison passes or waits for ever, and no fix or undo could start. */
export function judgeBothVersions({ view, nowMs, requests }: RequestInput, step: Step): Verdict | undefined {
  const [service] = step.state !== 'waiting' ? servicesOf(view, [step]) : [];
  if (service?.rollout === undefined || requests === undefined) return undefined;
  const { id, state } = latestRollout(service);
  const awaits = rolloutWaitOf(view, service)?.awaits;
  if (id !== step.rolloutId || state !== 'running' || awaits === 'promotion') return undefined;
  const counted = requests.of(view, service, nowMs);
  const { current, before } = counted;
  const failsToo =
    whyBroken(service, { recent: current, before }, shares.failure) !== undefined && !hasRecovered(current);
  // Earlier errors are no excuse for a rollout that they would keep waiting for ever.
  const whole = awaits === 'verdict' ? { ...counted, before: [] } : counted;
  const fault =
    failsToo || awaits === 'verdict'
      ? (whyBroken(service, whole, shares.failure) ?? whyHanging(service, counted, counted.recent))
      : undefined;
  return fault === undefined
    ? undefined
    : {
        state: 'running',
        text: 'requests to its old and new tasks fail',
        isBlocked: true,
        blockedMsMax: recoveryMs,
      };
}

/** For a deployment that has failed. After a migration, the version that waits may be the only one that works. */
export const unpromotedNotes = (steps: readonly Step[]): string[] =>
  steps.flatMap(({ name, state, goesLast }) =>
    state === 'waiting' || (goesLast && state === 'queued')
      ? `The new version of ${name} still waits. If it works, run "enxame rollout promote ${name}" and deploy again.`
      : [],
  );

/** For a deployment that has failed or was cancelled. An undo is the usual advice, but it would bring back only more old code. */
export function leftBehindNotes({ kind }: Readonly<Deployment>, steps: readonly Step[]): string[] {
  const hasRun = (name: string): boolean =>
    steps.some((step) => step.name === name && step.isJob && step.hasWritten && step.state === 'done');
  const isLeftBehind = ({ action, state, isJob, isOverridden, after = [] }: Step): boolean =>
    action === 'update' &&
    !isJob &&
    !isOverridden &&
    ['rolled-back', 'cancelled', 'queued'].includes(state) &&
    after.some(({ name }) => hasRun(name));
  const names = kind === 'deploy' ? steps.filter(isLeftBehind).map(({ name }) => name) : [];
  return names.length === 0
    ? []
    : [
        `A job has run for the new version of ${names.join(', ')}, which did not go live. If the old version no longer fits the data, deploy again: an undo without data cannot help.`,
      ];
}

/**
 * For an automatic undo after a migration. A version that waits without traffic may be the only one that fits the data,
 * so it stays until the return of the others has cured the site. Handovers keep their own order.
 */
export function withUntestedLast(
  view: ClusterView,
  steps: Step[],
  services: readonly DeployedService[],
): Step[] {
  const claimsOf = (spec: ServiceSpec) => [
    spec.EndpointSpec?.Ports,
    spec.TaskTemplate.ContainerSpec?.Mounts,
    serviceLabels.http.sites.textIn(spec),
  ];
  const last = services.flatMap(({ spec }) => {
    const live = view.serviceByName(spec.Name);
    const isUntested = live?.traffic?.percent === 0 && rolloutWaitOf(view, live)?.awaits === 'promotion';
    return isUntested && isDeepStrictEqual(claimsOf(live.spec), claimsOf(spec)) ? spec.Name : [];
  });
  if (last.length === 0) return steps;
  return steps.map((step) =>
    step.stage === 'services' && last.includes(step.name)
      ? { ...step, goesLast: true }
      : { ...step, after: step.after?.filter(({ name }) => !last.includes(name)) },
  );
}

export const isBeforeLast = ({ stage, goesLast, state }: Step): boolean =>
  stage === 'services' && !goesLast && state !== 'done';

/** The last part of a deployment's proof: whether the requests to its services succeed at the gateways. Pure. */
import { hasSiteThatLacks } from '#libs/compose/changes';
import { stackLabel, wantedReplicas, type ClusterView, type Service, type ServiceId } from '#libs/model';
import { findRollout, isScheduled, isWriter, refutationOf } from '#libs/orchestrator';
import { historyOf, reroutes, type Deployment, type Step } from './deployment-table.js';
import { hasDrainedSince, hasDrainingBackEnd } from './drained-back-ends.js';
import { routeFaults } from './failing-routes.js';
import { failsInItsSleep, isStillFailing } from './failing-sites.js';
import {
  lacksPagesOnPurpose,
  lostRequests,
  mayFail,
  mayHaveLostRequests,
  onPurposeAdvice,
} from './missing-pages.js';
import { awaitsNextVisitor } from './next-visitor.js';
import { changingSinceMs, isPeriodic, type RecentRequests } from './recent-requests.js';
import {
  countMin,
  hasRecovered,
  hasSuccess,
  latest,
  roundMs,
  shares,
  successesIn,
  total,
  visitsMin,
  whyBroken,
  whyDead,
  whyHanging,
  whySilent,
  whyStalled,
  sinceNewErrors,
  sinceSuccess,
  type Batch,
  type FailingRoute,
  type ServiceRequests,
} from './request-shares.js';
import { isRouted, servicesOf, type RouteFailure } from './route-outcome.js';

export type Requests = Pick<RecentRequests, 'of' | 'countedSinceMs' | 'isInherited'>;

export interface RequestInput {
  view: ClusterView;
  nowMs: number;
  requests?: Requests | undefined;
  /** Open pages of the newer version may go on to ask for what the older one lacks, so an undo allows more errors. */
  isUndo?: boolean;
  /** An undo that has no working version to return to, so that giving it up early gains nothing. */
  isRescue?: boolean;
}

/** How long a service gets to recover. One that is unchanged may depend on another that is still starting. */
const waitsMs = { usual: 10_000, long: 45_000 };
/** A little longer than the gateway's usual timeout, which turns a request that hangs into an error. */
const answerMsMax = 65_000;
/** How long after a failed request its gateway may report it. */
const lateMs = 3_000;
export const failedBefore = 'as before this deployment';
const unrefuted = ', and no later request shows that it works';
/** A step's warning about its requests: for errors that are the service's own, and for those that may have another cause. */
const warningsOf = { own: 'its requests are failing', other: 'its latest requests have failed' };
const isRequestWarning = (text: string): boolean => Object.values(warningsOf).includes(text);

const latestNumberOf = (view: ClusterView, { spec }: Readonly<Service>): number | undefined =>
  historyOf(view, spec.Labels?.[stackLabel] ?? '').at(-1)?.number;

export const failingShare = ({ isUndo }: Pick<RequestInput, 'isUndo'>): number =>
  isUndo ? shares.undo : shares.failure;

/** Undefined if the requests give no reason to hold the deployment back. `sinceMs` is when it began to wait for them. */
export function requestFailure(
  input: RequestInput,
  steps: readonly Step[],
  sinceMs = input.nowMs,
): RouteFailure | undefined {
  const failures = steps.flatMap((step) => failureOf(input, steps, step, sinceMs) ?? []);
  const rank = ({ isDoubt, waitMs }: RouteFailure): number => (isDoubt ? waitsMs.long : 0) + waitMs;
  return failures.toSorted((a, b) => rank(a) - rank(b))[0];
}

/**
 * Failed requests that no success has followed are never a success, unless their cause is known to be gone. If the
 * deployment may have ended them, nobody knows whether the service works: that is a doubt.
 */
function failureOf(
  input: RequestInput,
  steps: readonly Step[],
  step: Step,
  sinceMs: number,
): RouteFailure | undefined {
  const { view, nowMs, requests, isUndo, isRescue } = input;
  const [service] = servicesOf(view, [step]);
  if (service === undefined || requests === undefined) return undefined;
  if (wantedReplicas(service) === 0 && !failsInItsSleep(view, service)) return undefined;
  const counted = requests.of(view, service, nowMs);
  const name = service.spec.Name;
  const failure = (what: string, waitMs: number, isDoubt: boolean): RouteFailure => ({
    reason: `${what}. ${isDoubt ? 'Send it a request and deploy again, or see' : 'See'} "enxame logs ${name}"`,
    waitMs,
    ...(isDoubt && { isDoubt }),
  });
  const history = historyOf(view, service.spec.Labels?.[stackLabel] ?? '');
  const written = steps.filter((each) => each.hasWritten);
  const hasFailedBefore = !(isUndo && written.length > 0) && hasUnansweredFailure(history, steps, step);
  const mayBeStarting = (): boolean => isUndo || mayStartSlowly(view, written);
  // The new tasks have had the monitor time to warm up, and an undo can end the outage.
  const isOutage = (): boolean =>
    written.length > 0 &&
    !mayBeStarting() &&
    !hasSuccess(counted.recent.filter(({ atMs }) => atMs > sinceMs - lateMs));
  const silence = whySilent(service, counted);
  const worse = silence ?? whyBroken(service, counted, failingShare(input));
  // A site that was dead and is left alone must not block the releases of those that work.
  const isAside = !step.hasWritten && servicesOf(view, steps).some((each) => servesSomeRequests(input, each));
  const isUncured = !isAside && isStillFailing(view, service);
  const what = worse ?? (isAside ? undefined : whyDead(service, counted));
  const lost = lostPages(input, service, counted, written.length > 0, sinceMs);
  if (lost !== undefined) return lost;
  if (what === undefined) {
    const hang =
      whyHanging(service, counted, step.hasWritten ? counted.current : counted.recent) ??
      (isAside ? undefined : whyStalled(service, counted));
    const answers = hasSuccess(counted.current.filter(({ atMs }) => nowMs - atMs < waitsMs.usual));
    if (hang !== undefined && !(isUndo && answers))
      return failure(hang, isOutage() ? waitsMs.usual : waitsMs.long, false);
    const broken = isUndo ? undefined : brokenRoute(view, service, counted);
    if (broken?.isCertain)
      return broken.what === 'a 4xx status'
        ? { reason: `${routeFaults(service, broken)}. ${onPurposeAdvice}`, waitMs: waitsMs.usual }
        : failure(routeFaults(service, broken), waitsMs.usual, false);
    const isCertain = step.warnings?.includes(warningsOf.own) || isRefuted(view, steps, step, service);
    const isStored = isUncured || isCertain || hasFailedBefore || step.warnings?.includes(warningsOf.other);
    const waitMs = isUnconfirmed(input, steps, step, sinceMs) ? Infinity : waitsMs.usual;
    const errors = isUndo || written.length === 0 ? 0 : lastErrors(counted, sinceMs);
    if (errors > 1 && errors < countMin && !isStored && mayFail(service))
      return failure(
        `the last ${errors} requests to service ${name} got a 5xx status${unrefuted}`,
        Math.max(waitMs, waitsMs.long),
        true,
      );
    return isStored && !hasSuccess(counted.recent) && !lacksPagesOnPurpose(service, counted)
      ? failure(`earlier requests to service ${name} failed${unrefuted}`, waitMs, !isCertain)
      : undefined;
  }
  const isPatient = isRescue || (written.length > 0 && !step.hasWritten && mayBeStarting());
  const waitMs = silence === undefined && isPatient ? waitsMs.long : waitsMs.usual;
  const failed = counted.recent.find(({ errors }) => errors > 0)!;
  // Requests that hung on the old tasks end as errors when those stop.
  const isOldOnly =
    total(counted.current, 'errors') === 0 &&
    counted.older.some(({ atMs, errors }) => atMs === failed.atMs && errors > 0);
  if (step.hasWritten && isOldOnly && successesIn(counted.current) >= countMin) return undefined;
  const isOwn = step.hasWritten && failed.hasOwnError;
  const isInherited = isUndo || failed.deployment !== history.at(-1)?.number;
  const cures = isInherited
    ? [step, ...written]
    : neededBy(steps, step).filter((each) => each === step || each.hasWritten);
  const mayBeCured = failed.isBesideOutage || (!isOwn && hasStartedSince(input, cures, failed));
  const isOfOldTasks = step.hasWritten && !isOwn && hasStartedSince(input, [step], failed);
  const isOfOldRoute = failed.deployment !== history.at(-1)!.number && reroutes(history.at(-1)!, name);
  const isExcused =
    isOfOldTasks || isOfOldRoute || (mayBeCured && isInherited && !hasFailedBefore && !isUncured);
  if (nowMs - sinceMs >= waitMs && (hasRecovered(counted.recent) || isExcused)) return undefined;
  // The version is not to blame for certain, and the one before it was no better.
  if (worse === undefined)
    return {
      ...failure(`${what}, ${failedBefore}`, waitMs, true),
      whyNoUndo: 'the requests had failed before too',
    };
  const isStale = mayBeCured || nowMs - failed.atMs > waitMs;
  return failure(what + (isStale ? unrefuted : ''), waitMs, mayBeCured);
}

/** A route that began to fail while its stack was being changed. */
function brokenRoute(
  view: ClusterView,
  service: Readonly<Service>,
  { failingRoute }: ServiceRequests,
): FailingRoute | undefined {
  return (failingRoute?.fromMs ?? -Infinity) >= changingSinceMs(view, service) && mayFail(service)
    ? failingRoute
    : undefined;
}

/** The program's new errors that no success has followed, if they went on once the deployment had changed everything. */
function lastErrors({ recent, before }: ServiceRequests, sinceMs: number): number {
  const run = sinceSuccess(recent).filter(({ hasOwnError }) => hasOwnError);
  return total(before, 'errors') === 0 && run.some(({ atMs }) => atMs > sinceMs) ? total(run, 'errors') : 0;
}

/** Requests from before a change say nothing about it, and those of an undo may come from open pages of the newer version. */
function lostPages(
  { view, nowMs, isUndo }: RequestInput,
  service: Readonly<Service>,
  counted: ServiceRequests,
  hasChanged: boolean,
  sinceMs: number,
): RouteFailure | undefined {
  const lost = lostRequests(view, service, counted, 'end');
  if (lost < countMin) return undefined;
  const { Name: name, Labels } = service.spec;
  const { begunAtMs = 0 } = historyOf(view, Labels?.[stackLabel] ?? '').at(-1) ?? {};
  const isStale = hasChanged && counted.current[0]!.atMs < (isUndo ? sinceMs : begunAtMs);
  if (isStale && counted.isUnserved)
    return {
      reason: `earlier requests to service ${name} got a 4xx status${unrefuted}. Send it a request and deploy again`,
      waitMs: waitsMs.usual,
      isDoubt: true,
    };
  if (isStale && nowMs - sinceMs >= waitsMs.usual) return undefined;
  const what = `${lost} recent requests to service ${name} got a 4xx status, and worked before`;
  if (!isUndo) return { reason: `${what}. ${onPurposeAdvice}`, waitMs: waitsMs.usual };
  return {
    reason: `${what}. See "enxame logs ${name}"`,
    waitMs: waitsMs.usual,
    isDoubt: true,
    whyNoUndo: 'those requests may come from clients of the newer version',
  };
}

/** A database may need long to recover, and a new service to start. */
export const mayStartSlowly = (view: ClusterView, written: readonly Step[]): boolean =>
  written.some(
    ({ action, isJob, isNew, wasStopped }) => action !== 'update' || isJob || isNew || wasStopped,
  ) || servicesOf(view, written).some((each) => keepsData(view, each));

export const keepsData = (view: ClusterView, { id }: Readonly<Service>): boolean =>
  view.tasksOfService(id).some((task) => isWriter(view, task) || task.status.container?.hasAnonymousVolumes);

/** The counts end with their leader, so the step's warning keeps what they showed. It also tells the user at once. */
export function withFailingWarning({ view, nowMs, requests, isUndo }: RequestInput, step: Step): Step {
  const [service] = step.hasWritten || step.action === 'keep' ? servicesOf(view, [step]) : [];
  const counted = service && requests?.of(view, service, nowMs);
  if (service === undefined || counted === undefined) return step;
  if (whyBroken(service, counted, failingShare({ isUndo })) === undefined)
    return hasSuccess(counted.recent) ? withoutRequestWarning(step) : step;
  const failed = counted.recent.find(({ errors }) => errors > 0)!;
  const isOwn = failed.hasOwnError && !failed.isBesideOutage;
  const isNew =
    !isUndo &&
    failed.deployment === latestNumberOf(view, service) &&
    (failed.hasOwnError || !step.hasWritten);
  const warning = isOwn ? warningsOf.own : isNew ? warningsOf.other : undefined;
  return warning === undefined || step.warnings?.includes(warning)
    ? step
    : { ...step, warnings: [...(withoutRequestWarning(step).warnings ?? []), warning] };
}

export const withoutRequestWarning = (step: Step): Step =>
  step.warnings?.some(isRequestWarning)
    ? { ...step, warnings: step.warnings.filter((each) => !isRequestWarning(each)) }
    : step;

/** True if the version's requests failed in an earlier attempt that this one merely repeats. */
function isRefuted(
  view: ClusterView,
  steps: readonly Step[],
  step: Step,
  service: Readonly<Service>,
): boolean {
  const { reason = '', endedAtMs = 0 } = refutationOf(view, service) ?? {};
  return (
    reason.includes(`requests to service ${step.name} `) &&
    endedAtMs >= changingSinceMs(view, service) &&
    !steps.some((other) => other !== step && other.hasWritten)
  );
}

/** True if the service's requests have failed a deployment since the last success, and neither it nor a dependency has changed since. */
function hasUnansweredFailure(
  history: readonly Readonly<Deployment>[],
  steps: readonly Step[],
  step: Step,
): boolean {
  const needed = neededBy(steps, step).flatMap(({ name, isJob }) => (isJob ? [] : name));
  for (const { state, reason, steps: earlier } of history.toReversed()) {
    if (state === 'failed' && reason?.includes(`requests to service ${step.name} `)) return true;
    if (state === 'succeeded' || earlier.some(({ name, hasWritten }) => hasWritten && needed.includes(name)))
      break;
  }
  return false;
}

/** The step, and those of its declared dependencies. */
function neededBy(steps: readonly Step[], step: Step): Step[] {
  const needed = new Set([step]);
  for (const { after = [] } of needed)
    for (const other of steps) if (after.some(({ name }) => name === other.name)) needed.add(other);
  return [...needed];
}

/** A task that started, or a job that ended, after the last failure may have been the cure. Silence alone is none. */
const hasStartedSince = (
  { view, nowMs }: RequestInput,
  steps: readonly Step[],
  { atMs, starting, index = 0 }: Batch,
): boolean =>
  servicesOf(view, steps).some(
    (service) =>
      !isScheduled(view, service) &&
      !isPeriodic(view, service) &&
      (starting?.includes(service.id) ||
        // An old task may have its time from a leader whose clock was ahead.
        view
          .tasksOfService(service.id)
          .some(
            ({ createdAtMs, version }) =>
              createdAtMs >= atMs - lateMs && createdAtMs <= (version > index ? nowMs : atMs),
          )),
  );

/**
 * A new leader has counted no requests yet, which does not show that none fails. Nor has a service that gets another's
 * route only at the end, as after a rename. And no monitor time follows a job or the stop or removal of a service, although
 * either can break a site. A few clients that all wait for an answer send no more requests. `sinceMs` is when the deployment began to wait.
 */
export function uncountedRequests(
  input: RequestInput,
  steps: readonly Step[],
  sinceMs = input.nowMs,
): RouteFailure | undefined {
  const { view, nowMs, requests, isUndo, isRescue } = input;
  if (requests === undefined) return undefined;
  const isEarly = (fromMs: number): boolean => Math.abs(nowMs - fromMs) < waitsMs.usual;
  const countAfter = (service: Readonly<Service>, afterMs: number): number =>
    total(
      requests.of(view, service, nowMs).recent.filter(({ atMs }) => atMs > afterMs),
      'requests',
    );
  const isSite = (service: Readonly<Service>): boolean => isRouted(view, service);
  const hasMoreVisitors = (service: Readonly<Service>): boolean =>
    countAfter(service, sinceMs - waitsMs.usual) > 0 && countAfter(service, sinceMs + roundMs) < 2 * countMin;
  // What is about to be pruned may need the stopped service, so that must not wait.
  const isStopped = (step: Step): boolean =>
    !steps.some(({ stage, state }) => stage === 'prune' && state === 'queued') &&
    servicesOf(view, [step]).some((each) => wantedReplicas(each) === 0);
  const mayHaveBroken =
    !isUndo &&
    (steps.some((step) => (step.hasWritten && (step.isJob || isStopped(step))) || hasPruned(step)) ||
      hasDrainedSince(view, steps, sinceMs - lateMs));
  const isVisited = (service: Readonly<Service>): boolean =>
    isSite(service) && countAfter(service, nowMs - waitsMs.usual) > 0;
  const witnesses = steps.filter((step) => step.hasPage || servicesOf(view, [step]).some(isVisited));
  if (hasDrainingBackEnd(view, steps, witnesses, nowMs))
    return { reason: 'old tasks still answer', waitMs: Infinity, isBeforeWait: true };
  const awaitsAnswer = (service: Readonly<Service>): boolean => {
    const { waiting, recent } = requests.of(view, service, nowMs);
    return (
      waiting > 0 &&
      !hasSuccess(recent.filter(({ atMs }) => atMs > Math.max(sinceMs - roundMs, nowMs - lateMs)))
    );
  };
  const suspects = servicesOf(
    view,
    steps.filter(({ hasWritten, visits }) => hasWritten || visits),
  )
    .map((service) => requests.of(view, service, nowMs))
    .filter((counted) => hasOnlyFailed(counted) || hasBegunToFail(counted));
  const mayBeLost = (service: Readonly<Service>): boolean => {
    const counted = requests.of(view, service, nowMs);
    return (
      mayHaveLostRequests(view, service, counted) ||
      (!isUndo && brokenRoute(view, service, counted) !== undefined)
    );
  };
  const isUndecided = (step: Step): boolean =>
    servicesOf(view, [step]).some((service) => {
      const { recent, current, older, before, newFaults } = requests.of(view, service, nowMs);
      if (newFaults !== undefined && newFaults.text === undefined) return true;
      const visits = [...before, ...recent].filter(({ atMs }) => sinceMs - atMs < waitsMs.long);
      // An old task may have served in place of the new one until the end of its trial.
      const wasHelped = older.some(({ atMs }) => sinceMs - atMs < lateMs);
      const isUnasked =
        step.hasWritten &&
        visits.length >= visitsMin &&
        (current.length === 0 || (wasHelped && countAfter(service, sinceMs + roundMs) < countMin));
      return (
        isUnasked ||
        looksBad(
          recent.filter(({ atMs }) => sinceMs - atMs < waitsMs.usual),
          before,
        )
      );
    });
  // A return to tasks that still run, as from a canary, is over before any gateway has reported.
  const isUnheard = (service: Readonly<Service>): boolean => {
    const { recent, visitedAtMs = -Infinity } = requests.of(view, service, nowMs);
    // The last successes of a version that was rolled back may be reported late.
    const isHeard = isRescue
      ? hasSuccess(recent.filter(({ atMs }) => atMs > sinceMs + roundMs))
      : recent.length > 0;
    return isEarly(visitedAtMs) && !isHeard && isSite(service);
  };
  const isIncomplete = (service: Readonly<Service>): boolean =>
    requests.of(view, service, nowMs).reports?.includes('late') === true;
  const waits =
    (!isUndo &&
      Math.abs(nowMs - sinceMs) < answerMsMax &&
      steps.some(({ hasWritten }) => hasWritten) &&
      servicesOf(view, steps).some(isIncomplete)) ||
    ((!isUndo || steps.some((step) => keepsTasks(view, step))) &&
      steps.some((step) => isUnconfirmed(input, steps, step, sinceMs))) ||
    (isEarly(sinceMs) && servicesOf(view, steps).some(isUnheard)) ||
    (isEarly(sinceMs) && !isUndo && steps.some(isUndecided)) ||
    (Math.abs(nowMs - sinceMs) < waitsMs.long &&
      (suspects.length > 0 || servicesOf(view, steps).some(mayBeLost))) ||
    (Math.abs(nowMs - sinceMs) < answerMsMax && servicesOf(view, steps).some(awaitsAnswer)) ||
    (isEarly(requests.countedSinceMs) && servicesOf(view, steps).some(isSite)) ||
    (isEarly(sinceMs) &&
      (heirsOf(view, steps).some((service) => countAfter(service, -Infinity) < 2 * countMin) ||
        servicesOf(
          view,
          steps.filter(({ withheldSites }) => withheldSites),
        ).some((service) => countAfter(service, sinceMs) < 2 * countMin) ||
        (mayHaveBroken && servicesOf(view, steps).filter(hasMoreVisitors).some(isSite))));
  return waits ? { reason: 'no requests have been counted', waitMs: Infinity } : undefined;
}

/** True if the step has changed its service without replacing a task. */
function keepsTasks(view: ClusterView, { hasWritten, objectId = '', rolloutId = '' }: Step): boolean {
  const rollout = hasWritten ? findRollout(view, rolloutId) : undefined;
  if (rollout?.kind !== 'rollback') return rollout?.kind === 'check';
  return view
    .tasksOfService(objectId as ServiceId)
    .every(({ createdAtMs }) => createdAtMs < rollout.startedAtMs);
}

function isUnconfirmed(
  { view, nowMs, requests }: RequestInput,
  steps: readonly Step[],
  step: Step,
  sinceMs: number,
): boolean {
  const [service] = servicesOf(view, [step]);
  if (service === undefined || requests === undefined || wantedReplicas(service) === 0) return false;
  const isInherited = requests.isInherited(view, service) && isRouted(view, service);
  const counting = {
    nowMs,
    sinceMs,
    countedSinceMs: requests.countedSinceMs,
    isInherited,
    keepsTasks: steps.some((each) => keepsTasks(view, each)),
    deployment: latestNumberOf(view, service),
  };
  return awaitsNextVisitor(step, steps, requests.of(view, service, nowMs), counting);
}

/** True for a version on a quiet site that has failed all its requests, but too few for a verdict. */
const hasOnlyFailed = ({ recent, current }: Pick<ServiceRequests, 'recent' | 'current'>): boolean =>
  recent.some(({ hasOwnError }) => hasOwnError) &&
  !hasSuccess(current) &&
  total(current, 'errors') < countMin;

/** The same for a site that had worked until its last requests. */
function hasBegunToFail({ recent, before }: ServiceRequests): boolean {
  const run = hasSuccess(recent) ? sinceSuccess(recent) : [];
  const errors = total(run, 'errors');
  return (
    errors > 1 &&
    errors < countMin &&
    total(before, 'errors') === 0 &&
    run.some(({ hasOwnError }) => hasOwnError)
  );
}

/** True for new failures that are too few for a verdict so far. */
function looksBad(batches: readonly Batch[], before: readonly Batch[]): boolean {
  const isNew = total(before, 'errors') < countMin && !hasRecovered(batches);
  const bad = total(batches, 'stuck') + (isNew ? total(batches, 'errors') : 0);
  return bad > Math.max(1, shares.problem * successesIn(batches));
}

const hasPruned = ({ stage, kind, state }: Step): boolean =>
  stage === 'prune' && kind === 'service' && state === 'done';

/** The services that have gained a route, once the deployment has pruned a service or taken a route from one. */
function heirsOf(view: ClusterView, steps: readonly Step[]): Readonly<Service>[] {
  const written = servicesOf(
    view,
    steps.filter(({ hasWritten }) => hasWritten),
  );
  const hasGiver =
    steps.some(hasPruned) || written.some(({ spec, previousSpec }) => hasSiteThatLacks(previousSpec, spec));
  // An earlier attempt may have written the route, which has only now become free.
  const hasGained = (service: Readonly<Service>): boolean => {
    const { spec, previousSpec } = service;
    const served = historyOf(view, spec.Labels?.[stackLabel] ?? '').findLast(
      ({ state }) => state === 'succeeded',
    );
    const released = served?.content.services.find((each) => each.spec.Name === spec.Name)?.spec;
    return (
      hasSiteThatLacks(spec, released) || (written.includes(service) && hasSiteThatLacks(spec, previousSpec))
    );
  };
  return hasGiver ? servicesOf(view, steps).filter(hasGained) : [];
}

export const failsEveryRequest = (
  { view, nowMs, requests }: RequestInput,
  service: Readonly<Service>,
): boolean => latest(requests?.of(view, service, nowMs).recent ?? [], 'errors', 1) !== undefined;

export const servesSomeRequests = (input: RequestInput, service: Readonly<Service>): boolean =>
  input.requests !== undefined &&
  hasSuccess(input.requests.of(input.view, service, input.nowMs).recent) &&
  !failsEveryRequest(input, service);

/** For a deployment that succeeds. Errors that are fewer or older than it, and a 4xx status, only earn a warning. */
export function withErrorWarning({ view, nowMs, requests, isUndo }: RequestInput, given: Step): Step {
  const step = withoutRequestWarning(given);
  const [service] = servicesOf(view, [step]);
  const {
    recent = [],
    current = [],
    before = [],
    isUnserved,
    failingRoute,
    reports = [],
    newFaults,
  } = (service && requests?.of(view, service, nowMs)) ?? {};
  const warned = (what: string): Step => ({
    ...step,
    warnings: [...(step.warnings ?? []), `${what}. See "enxame logs ${step.name}"`],
  });
  const failed = latest(recent, 'errors', shares.problem);
  const isCured = step.hasWritten && total(current, 'errors') === 0 && successesIn(current) >= countMin;
  if (failed !== undefined && !(isCured && hasRecovered(recent)))
    return warned(`${failed.count} of its last ${failed.requests} requests got a 5xx status`);
  if (hasOnlyFailed({ recent, current }))
    return warned(
      `${step.hasWritten ? 'every request to its new version' : 'its latest request'} got a 5xx status`,
    );
  // The recent requests include the successes of the old tasks that were replaced last.
  const since = sinceSuccess(recent);
  const [errors, rejected] = [total(since, 'errors'), total(since, 'rejected')];
  if (since.some(({ hasOwnError }) => hasOwnError) && hasSuccess(before) && total(before, 'errors') === 0)
    return warned(`its latest ${errors > 1 ? `${errors} requests` : 'request'} got a 5xx status`);
  const mixed = service && !isUndo ? sinceNewErrors({ recent, before }, latestNumberOf(view, service)) : [];
  const [few, among] = [total(mixed, 'errors'), total(mixed, 'requests')];
  if (few > 1 && few < countMin && few >= shares.problem * among)
    return warned(`${few} of its last ${among} requests got a 5xx status`);
  const { route, count = 0, what, isCertain } = failingRoute ?? {};
  if (what === 'a 5xx status' ? count > 1 : isCertain && !isUndo)
    return warned(`the last ${count} requests on its route ${route} got ${what}`);
  if (!isUndo && reports.includes('missing'))
    return {
      ...step,
      warnings: [
        ...(step.warnings ?? []),
        'a node has stopped reporting its requests, so they may be failing. See "enxame status"',
      ],
    };
  if (rejected >= (isUnserved ? visitsMin : 2 * countMin) && hasSuccess(before))
    return warned(`its last ${rejected} requests got a 4xx status`);
  return newFaults?.text === undefined || isUndo ? step : warned(newFaults.text);
}

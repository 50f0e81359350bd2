/** The last part of a deployment's proof: whether the requests to its services succeed at the gateways. Pure. */
import { takesSite } from '#libs/compose/changes';
import {
  stackLabel,
  trafficPeriodsMs,
  wantedReplicas,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { isScheduled, refutationOf } from '#libs/orchestrator';
import { presentRoutes } from '../../traffic/gateway/route-list.js';
import { historyOf, type Step } from './deployment-table.js';
import {
  changingSinceMs,
  roundMs,
  type Batch,
  type RecentRequests,
  type ServiceRequests,
} from './recent-requests.js';
import { servicesOf, type RouteFailure } from './route-outcome.js';

export type Requests = Pick<RecentRequests, 'of' | 'countedSinceMs'>;

interface Input {
  view: ClusterView;
  nowMs: number;
  requests?: Requests | undefined;
  /** Open pages of the newer version may go on to ask for what the older one lacks, so an undo allows more errors. */
  isUndo?: boolean;
}

/** Every site has a few errors. */
const countMin = 5;
/** The shares of failed requests that fail a deployment or an undo, and that show a service to have a problem. */
const shares = { failure: 0.5, undo: 1, problem: 0.2 };
/** Errors from before the deployment excuse new ones, unless they have grown by this factor. */
const worsening = 1.5;
/** How long a service gets to recover. One that is unchanged may depend on another that is still starting. */
const waitsMs = { usual: 10_000, bystander: 45_000 };
/** How long after a failed request its gateway may report it. */
const lateMs = 3_000;
const unrefuted = ', and no later request shows that it works';
const failingWarning = 'its requests are failing';

/** Undefined if the requests give no reason to hold the deployment back. `sinceMs` is when it began to wait for them. */
export function requestFailure(
  input: Input,
  steps: readonly Step[],
  sinceMs = input.nowMs,
): RouteFailure | undefined {
  const { view, nowMs, requests, isUndo } = input;
  const hasWritten = steps.some((step) => step.hasWritten);
  const failures = steps.flatMap((step) => {
    const [service] = servicesOf(view, [step]);
    if (service === undefined || requests === undefined || wantedReplicas(service) === 0) return [];
    const counted = requests.of(view, service, nowMs);
    const silence = whySilent(service, counted);
    const what = silence ?? whyBroken(service, counted, isUndo ? shares.undo : shares.failure);
    const advice = `See "enxame logs ${service.spec.Name}"`;
    if (what === undefined) {
      if (hasSuccess(counted) || !hasStoredFailure(view, steps, step, service)) return [];
      const reason = `earlier requests to service ${service.spec.Name} failed${unrefuted}. ${advice}`;
      return { reason, waitMs: waitsMs.usual };
    }
    const waitMs =
      silence === undefined && hasWritten && !step.hasWritten ? waitsMs.bystander : waitsMs.usual;
    const failed = counted.recent.find(({ errors }) => errors > 0)!;
    const hasRecovered = counted.recent.some(
      ({ atMs, requests: all, rejected }) => atMs - failed.atMs >= roundMs && all > rejected,
    );
    const mayBeCured =
      failed.isBesideOutage ||
      (!(step.hasWritten && failed.hasOwnError) &&
        hasStartedSince(view, curesOf(input, steps, step, failed), failed));
    if (nowMs - sinceMs >= waitMs && (hasRecovered || mayBeCured)) return [];
    const since = nowMs - failed.atMs > waitMs ? unrefuted : '';
    return { reason: `${what}${since}. ${advice}`, waitMs };
  });
  return failures.toSorted((a, b) => a.waitMs - b.waitMs)[0];
}

const hasSuccess = ({ recent }: ServiceRequests): boolean =>
  recent.some(({ requests, errors, rejected }) => requests > errors + rejected);

/** The counts end with their leader, so the step's warning keeps what they showed. It also tells the user at once. */
export function withFailingWarning({ view, nowMs, requests, isUndo }: Input, step: Step): Step {
  const [service] = step.hasWritten || step.action === 'keep' ? servicesOf(view, [step]) : [];
  const counted = service && requests?.of(view, service, nowMs);
  if (service === undefined || counted === undefined) return step;
  const { warnings = [] } = step;
  const isBroken = whyBroken(service, counted, isUndo ? shares.undo : shares.failure) !== undefined;
  if (warnings.includes(failingWarning))
    return isBroken || !hasSuccess(counted)
      ? step
      : { ...step, warnings: warnings.filter((each) => each !== failingWarning) };
  const failed = counted.recent.find(({ errors }) => errors > 0);
  return isBroken && failed?.hasOwnError && !failed.isBesideOutage
    ? { ...step, warnings: [...warnings, failingWarning] }
    : step;
}

/** True if the version's requests failed in this deployment, or in an earlier attempt that this one merely repeats. */
function hasStoredFailure(
  view: ClusterView,
  steps: readonly Step[],
  step: Step,
  service: Readonly<Service>,
): boolean {
  const { reason = '', endedAtMs = 0 } = refutationOf(view, service) ?? {};
  return (
    step.warnings?.includes(failingWarning) ||
    (reason.includes(`requests to service ${service.spec.Name} `) &&
      endedAtMs >= changingSinceMs(view, service) &&
      !steps.some((other) => other !== step && other.hasWritten))
  );
}

/** The steps that may have ended the failures of `step`. Once a deployment has begun, that takes a declared dependency. */
function curesOf({ view, isUndo }: Input, steps: readonly Step[], step: Step, { atMs }: Batch): Step[] {
  const [service] = servicesOf(view, [step]);
  const beganAtMs = historyOf(view, service!.spec.Labels?.[stackLabel] ?? '').at(-1)?.createdAtMs ?? 0;
  const needed = new Set([step]);
  for (const { after = [] } of needed)
    for (const other of steps) if (after.some(({ name }) => name === other.name)) needed.add(other);
  return steps.filter(
    (each) => each === step || (each.hasWritten && (isUndo || atMs <= beganAtMs || needed.has(each))),
  );
}

/** A task that started, or a job that ended, after the last failure may have been the cure. Silence alone is none. */
const hasStartedSince = (view: ClusterView, steps: readonly Step[], { atMs, starting }: Batch): boolean =>
  servicesOf(view, steps).some(
    (service) =>
      !isScheduled(view, service) &&
      (starting?.includes(service.id) ||
        view.tasksOfService(service.id).some(({ createdAtMs }) => createdAtMs >= atMs - lateMs)),
  );

/**
 * A new leader has counted no requests yet, which does not show that none fails. Nor has a service that gets another's
 * route only at the end, as after a rename. `sinceMs` is when the deployment began to wait.
 */
export function uncountedRequests(
  { view, nowMs, requests }: Input,
  steps: readonly Step[],
  sinceMs = nowMs,
): RouteFailure | undefined {
  if (requests === undefined) return undefined;
  const isEarly = (fromMs: number): boolean => Math.abs(nowMs - fromMs) < waitsMs.usual;
  const isUntried = (service: Readonly<Service>): boolean =>
    requests.of(view, service, nowMs).recent.reduce((sum, batch) => sum + batch.requests, 0) < 2 * countMin;
  const waits =
    (isEarly(requests.countedSinceMs) && presentRoutes(view, servicesOf(view, steps)).length > 0) ||
    (isEarly(sinceMs) && heirsOf(view, steps).some(isUntried));
  return waits ? { reason: 'no requests have been counted', waitMs: Infinity } : undefined;
}

/** The services that have gained a route, once the deployment has pruned a service or taken a route from one. */
function heirsOf(view: ClusterView, steps: readonly Step[]): Readonly<Service>[] {
  const written = servicesOf(
    view,
    steps.filter(({ hasWritten }) => hasWritten),
  );
  const hasSiteThatLacks = (one: ServiceSpec | undefined, other: ServiceSpec | undefined): boolean =>
    takesSite({ before: other, after: one }, { before: one, after: other });
  const hasGiver =
    steps.some(({ stage, kind, state }) => stage === 'prune' && kind === 'service' && state === 'done') ||
    written.some(({ spec, previousSpec }) => hasSiteThatLacks(previousSpec, spec));
  return hasGiver ? written.filter(({ spec, previousSpec }) => hasSiteThatLacks(spec, previousSpec)) : [];
}

export const failsEveryRequest = ({ view, nowMs, requests }: Input, service: Readonly<Service>): boolean =>
  latest(requests?.of(view, service, nowMs).recent ?? [], 'errors', 1) !== undefined;

export const servesSomeRequests = (input: Input, service: Readonly<Service>): boolean =>
  input.requests !== undefined &&
  hasSuccess(input.requests.of(input.view, service, input.nowMs)) &&
  !failsEveryRequest(input, service);

/** Errors that are fewer, or older than the deployment, only earn a warning. */
export function withErrorWarning({ view, nowMs, requests }: Input, step: Step): Step {
  const [service] = servicesOf(view, [step]);
  const failed =
    service && requests && latest(requests.of(view, service, nowMs).recent, 'errors', shares.problem);
  if (failed === undefined) return step;
  const warning = `${failed.count} of its last ${failed.requests} requests got a 5xx status. See "enxame logs ${step.name}"`;
  return { ...step, warnings: [...(step.warnings ?? []), warning] };
}

/** Any answer, even an error page, shows that the program serves. */
function whySilent({ spec }: Readonly<Service>, { recent }: ServiceRequests): string | undefined {
  const failed = latest(recent, 'unanswered', 1);
  return failed && `the last ${failed.count} requests to service ${spec.Name} got no answer from it`;
}

function whyBroken(
  { spec }: Readonly<Service>,
  { recent, before }: ServiceRequests,
  share: number,
): string | undefined {
  const [failed, earlier] = [latest(recent, 'errors', share), latest(before, 'errors', shares.problem)];
  if (failed === undefined || (earlier !== undefined && !isWorse(failed, earlier))) return undefined;
  return `${failed.count} of the last ${failed.requests} requests to service ${spec.Name} got a 5xx status`;
}

interface Failures {
  count: number;
  requests: number;
  spanMs: number;
}

/** The share alone also grows when only the poller of a broken URL is left, and the rate alone when traffic grows. */
const isWorse = (now: Failures, earlier: Failures): boolean =>
  (['requests', 'spanMs'] as const).every(
    (per) => now.count / now[per] >= (worsening * earlier.count) / earlier[per],
  );

/** The latest few failures and the number of requests that they are among, if they make up the given share of those. */
function latest(
  batches: readonly Batch[],
  kind: 'errors' | 'unanswered',
  shareMin: number,
): Failures | undefined {
  const sum = { count: 0, requests: 0, spanMs: 0 };
  for (const batch of batches) {
    sum.count += batch[kind];
    sum.spanMs = batches[0]!.atMs - batch.atMs + trafficPeriodsMs.busy;
    sum.requests += batch.requests - (kind === 'errors' ? batch.rejected : 0);
    if (sum.count >= countMin) return sum.count >= shareMin * sum.requests ? sum : undefined;
  }
  return undefined;
}

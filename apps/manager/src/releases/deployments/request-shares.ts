/** What a service's latest requests show. Pure. */
import { trafficPeriodsMs, type Service, type ServiceId } from '#libs/model';

/** What one gateway has reported for one period. */
export interface Batch {
  /** For errors: the number of the stack's latest deployment. Its start time is from another manager's clock. */
  deployment?: number | undefined;
  /** For errors: the log's index when they were reported. */
  index?: number;
  /** By the leader's clock. */
  atMs: number;
  requests: number;
  errors: number;
  /** A 4xx status shows that the program answers, but not that it works. */
  rejected: number;
  /** The errors that no program has sent. */
  unanswered: number;
  /** The errors that cannot be a maintenance page. */
  faults?: number;
  /** How many more requests wait for an answer than before, plus those whose clients gave up. It can be negative. */
  stuck: number;
  /** Only for one version's part: the sum of the requests' times until their answers began. */
  seconds?: number;
  /** Only for one version's part: the requests for which its program had no page. They count as successes elsewhere. */
  missing?: number;
  /** A program of the service's current version has sent an error. */
  hasOwnError: boolean;
  /** For a batch with errors: the services of the stack's open deployment that had a task yet to start, or a job running. */
  starting?: ServiceId[];
  /** One of those is another service, and is a job or has no running task. */
  isBesideOutage?: boolean;
}

/** One route's failures of one kind since its last success. */
export interface FailingRoute {
  route: string;
  count: number;
  what: 'a 5xx status' | 'a 4xx status' | 'no answer';
  /** They are enough for a verdict. */
  isCertain: boolean;
  fromMs: number;
  untilMs: number;
}

/** Each list has the newest first. */
export interface ServiceRequests {
  /** Since the service got its current version. */
  recent: readonly Batch[];
  /** Of those, the ones that went to that version's tasks, and to older tasks. There, `rejected` counts only clients that gave up. */
  current: readonly Batch[];
  older: readonly Batch[];
  /** From when the stack's latest deployment had succeeded, so that a retry is judged like the first try. */
  before: readonly Batch[];
  /** The same, without those that have failed since a change by hand. */
  served?: readonly Batch[];
  /** Its successes ended during a rollout in its stack that no deployment had started, and none has followed. */
  isBrokenByHand?: boolean | undefined;
  /** The requests that the current version's tasks have yet to answer. */
  waiting: number;
  /** This leader has seen the version arrive, and no request to it has had a page since. */
  isUnserved?: boolean | undefined;
  /** When any of its versions last had a request. */
  visitedAtMs?: number | undefined;
  /** For a service with several routes: one whose latest requests have failed. */
  failingRoute?: FailingRoute | undefined;
  /** Failures that the last release did not have, however small their share. */
  newFaults?: { text?: string } | undefined;
  /** One entry for each gateway through which its visitors came, and that owes a report. */
  reports?: readonly ('late' | 'missing')[];
}

/** Within this time, every gateway that has requests reports. */
export const roundMs = 1.5 * trafficPeriodsMs.busy;
/** After a longer pause, the requests may come from other clients. */
export const pauseMsMax = 30_000;
/** Every site has a few errors. */
export const countMin = 5;
/** With fewer recent requests, a site cannot be expected to get more. */
export const visitsMin = 3;
/** The shares of failed requests that fail a deployment or an undo, that show a service to have a problem, and that a status reports. */
export const shares = { failure: 0.5, undo: 1, problem: 0.2, reported: 0.1 };
/** Errors from before the deployment excuse new ones, unless they have grown by this factor. */
const worsening = 1.5;
/** Errors are over once a service that still had them would show so many successes in a row only this rarely. */
const luckMax = 0.001;

export const hasSuccess = (batches: readonly Batch[]): boolean =>
  batches.some(({ requests, errors, rejected }) => requests > errors + rejected);

export const total = (
  batches: readonly Batch[],
  kind: 'requests' | 'errors' | 'rejected' | 'stuck' | 'seconds' | 'faults' | 'missing',
): number => batches.reduce((sum, batch) => sum + (batch[kind] ?? 0), 0);

export const successesIn = (batches: readonly Batch[]): number =>
  total(batches, 'requests') - total(batches, 'errors') - total(batches, 'rejected');

/**
 * The requests since a program began to send errors in the given deployment, although its stack's tasks had all started.
 * Empty if it has sent none, or had a problem before.
 */
export function sinceNewErrors(
  { recent, before }: Pick<ServiceRequests, 'recent' | 'before'>,
  deployment: number | undefined,
): readonly Batch[] {
  if (total(before, 'errors') > shares.problem * successesIn(before)) return [];
  const first = recent.findLastIndex(
    (batch) => batch.hasOwnError && batch.deployment === deployment && !batch.starting?.length,
  );
  return recent.slice(0, first + 1);
}

/** One success ends an outage, but it takes a run of them to end errors that came and went. */
export function hasRecovered(batches: readonly Batch[]): boolean {
  const last = batches.findIndex(({ errors }) => errors > 0);
  if (last < 0) return true;
  const since = batches.slice(0, last);
  const during = batches.slice(last, batches.findLastIndex(({ errors }) => errors > 0) + 1);
  const luck = successesIn(during) / (successesIn(during) + total(during, 'errors'));
  return succeedsAfter(since, batches[last]!) && luck ** successesIn(since) <= luckMax;
}

/** True while a share of the requests fails that `enxame status` would report too. */
export const keepsFailing = (batches: readonly Batch[]): boolean =>
  total(batches, 'errors') >= Math.max(countMin, shares.reported * total(batches, 'requests')) &&
  !hasRecovered(batches);

/** True for frequent errors that have returned after as many successes as have now followed them. */
export function comesAndGoes(batches: readonly Batch[]): boolean {
  const [last, first] = [
    batches.findIndex(({ errors }) => errors > 0),
    batches.findLastIndex(({ errors }) => errors > 0),
  ];
  const during = batches.slice(last, first + 1);
  return (
    total(during, 'errors') >= shares.failure * total(during, 'requests') &&
    successesIn(during) >= Math.max(countMin, successesIn(batches.slice(0, last)))
  );
}

const succeedsAfter = (batches: readonly Batch[], failed: Batch): boolean =>
  hasSuccess(batches.filter(({ atMs }) => atMs - failed.atMs >= roundMs));

/**
 * Requests hang if they pile up, or their clients give up. `part` must show that, and so must the whole service, because
 * long polls that only move from old tasks to new ones are no fault.
 */
export function whyHanging(
  { spec }: Readonly<Service>,
  { recent, before, waiting }: ServiceRequests,
  part: readonly Batch[],
): string | undefined {
  const lingers =
    total(part, 'stuck') >= Math.max(countMin, shares.problem * successesIn(part)) &&
    hasReached(part, 'stuck', shares.failure);
  const stuck = latest(part, 'stuck', lingers ? 0 : shares.failure);
  if (!stuck || !latest(recent, 'stuck', 0) || latest(before, 'stuck', shares.problem)) return undefined;
  if (waiting === 0 && succeedsAfter(part, part.find((batch) => batch.stuck > 0)!)) return undefined;
  return `${stuck.count} of the last ${stuck.requests} requests to service ${spec.Name} hang without an answer`;
}

/** The batches that no success has followed. */
export function sinceSuccess(batches: readonly Batch[]): readonly Batch[] {
  const end = batches.findIndex((batch) => hasSuccess([batch]));
  return end < 0 ? batches : batches.slice(0, end);
}

/** On a quiet site, the gateway gives up on the first requests that hang before enough of them have piled up. */
export function whyStalled(
  { spec }: Readonly<Service>,
  { recent, waiting }: Pick<ServiceRequests, 'recent' | 'waiting'>,
): string | undefined {
  const run = sinceSuccess(recent);
  const count = total(run, 'errors') + Math.max(waiting, total(run, 'stuck'));
  const isStalled =
    waiting > 0 &&
    count >= countMin &&
    run.some(({ unanswered }) => unanswered > 0) &&
    run[0]!.atMs - run.at(-1)!.atMs >= pauseMsMax;
  return isStalled ? `the last ${count} requests to service ${spec.Name} hang or have timed out` : undefined;
}

/** Any answer, even an error page, shows that the program serves. */
export function whySilent({ spec }: Readonly<Service>, { recent }: ServiceRequests): string | undefined {
  const failed = latest(recent, 'unanswered', 1);
  return failed && `the last ${failed.count} requests to service ${spec.Name} got no answer from it`;
}

export function whyBroken(
  { spec }: Readonly<Service>,
  { recent, before }: Pick<ServiceRequests, 'recent' | 'before'>,
  share: number,
): string | undefined {
  // An outage, such as a stop for maintenance, does not excuse the errors that a program sends.
  const comparable = recent.some(({ hasOwnError }) => hasOwnError)
    ? before.filter(({ errors, unanswered }) => errors === 0 || unanswered < errors)
    : before;
  const earlier = latest(comparable, 'errors', shares.problem);
  const mayLinger = share < shares.undo && total(before, 'errors') < countMin;
  const failed = latest(recent, 'errors', share) ?? (mayLinger ? lingering(recent, share) : undefined);
  if (failed === undefined || (earlier !== undefined && !isWorse(failed, earlier))) return undefined;
  return `${failed.count} of the last ${failed.requests} requests to service ${spec.Name} got a 5xx status`;
}

/** Earlier errors excuse new ones, but not that nothing works at all. */
export function whyDead(service: Readonly<Service>, { recent }: ServiceRequests): string | undefined {
  const since = sinceSuccess(recent);
  // A quiet site that works may get a few requests in a row for one broken page.
  const faultsMin = hasSuccess(recent) ? 4 * countMin : countMin;
  return total(since, 'faults') < faultsMin
    ? undefined
    : whyBroken(service, { recent: since, before: [] }, 1);
}

/** A few lucky requests do not clear a service whose errors have reached the share. */
function lingering(batches: readonly Batch[], share: number): Failures | undefined {
  return hasReached(batches, 'errors', share) && !hasRecovered(batches)
    ? latest(batches, 'errors', 0)
    : undefined;
}

const hasReached = (batches: readonly Batch[], kind: 'errors' | 'stuck', share: number): boolean =>
  batches.some((_, at) => latest(batches.slice(at), kind, share) !== undefined);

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
export function latest(
  batches: readonly Batch[],
  kind: 'errors' | 'unanswered' | 'stuck',
  shareMin: number,
): Failures | undefined {
  const sum = { count: 0, requests: 0, spanMs: 0 };
  for (const batch of batches) {
    sum.count += batch[kind];
    sum.spanMs = batches[0]!.atMs - batch.atMs + trafficPeriodsMs.busy;
    sum.requests +=
      batch.requests - (kind === 'unanswered' ? 0 : batch.rejected) + (kind === 'stuck' ? batch.stuck : 0);
    if (sum.count >= countMin) return sum.count >= shareMin * sum.requests ? sum : undefined;
  }
  return undefined;
}

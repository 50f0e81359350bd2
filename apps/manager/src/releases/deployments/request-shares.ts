/** What a service's latest requests show. Pure. */
import { trafficPeriodsMs, type Service } from '#libs/model';
import type { Batch, ServiceRequests } from './recent-requests.js';

/** Every site has a few errors. */
export const countMin = 5;
/** The shares of failed requests that fail a deployment or an undo, and that show a service to have a problem. */
export const shares = { failure: 0.5, undo: 1, problem: 0.2 };
/** Errors from before the deployment excuse new ones, unless they have grown by this factor. */
const worsening = 1.5;

export const hasSuccess = (batches: readonly Batch[]): boolean =>
  batches.some(({ requests, errors, rejected }) => requests > errors + rejected);

export const total = (batches: readonly Batch[], kind: 'requests' | 'errors' | 'rejected'): number =>
  batches.reduce((sum, batch) => sum + batch[kind], 0);

/** Any answer, even an error page, shows that the program serves. */
export function whySilent({ spec }: Readonly<Service>, { recent }: ServiceRequests): string | undefined {
  const failed = latest(recent, 'unanswered', 1);
  return failed && `the last ${failed.count} requests to service ${spec.Name} got no answer from it`;
}

export function whyBroken(
  { spec }: Readonly<Service>,
  { recent, before }: Pick<ServiceRequests, 'recent' | 'before'>,
  isUndo = false,
): string | undefined {
  const share = isUndo ? shares.undo : shares.failure;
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
export function latest(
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

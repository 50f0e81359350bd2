/** How a site served its visitors before its stack began to change. Pure. */
import { stackLabel, trafficPeriodsMs, type ClusterView, type Service } from '#libs/model';
import { historyOf, type Step, type Visits } from './deployment-table.js';
import {
  countMin,
  hasSuccess,
  roundMs,
  successesIn,
  total,
  visitsMin,
  type Batch,
  type ServiceRequests,
} from './request-shares.js';

/** For this long, what the last success has stored stands in for requests that have yet to come. */
const freshMs = 300_000;

export const visitsIn = (batches: readonly Batch[]): Visits => ({
  requests: total(batches, 'requests'),
  successes: successesIn(batches),
  rejected: total(batches, 'rejected'),
  spanMs: (batches[0]?.atMs ?? 0) - (batches.at(-1)?.atMs ?? 0) + trafficPeriodsMs.busy,
});

/** True if several successes would have been expected since the last one. What is left may be a poller. */
function hasPaused(batches: readonly Batch[]): boolean {
  const last = batches.findIndex((batch) => hasSuccess([batch]));
  const { successes, spanMs } = visitsIn(batches.slice(last));
  const gapMs = batches[0]!.atMs - batches[last]!.atMs;
  return (
    total(batches.slice(0, last), 'rejected') > 1 &&
    gapMs > 2 * roundMs &&
    (gapMs * successes) / spanMs >= countMin
  );
}

/** Undefined if too few requests have succeeded. A leader that came during a release has only what the steps have stored. */
export function usualVisits(
  view: ClusterView,
  { spec }: Readonly<Service>,
  { before, served = before, older }: ServiceRequests,
): Visits | undefined {
  if (successesIn(served) >= countMin) return hasPaused(served) ? undefined : visitsIn(served);
  // On a quiet site, what the old tasks have served during the rollout counts too.
  const [early, late] = [visitsIn(served), visitsIn(older)];
  const missing = total(older, 'missing');
  const few: Visits = {
    requests: early.requests + late.requests,
    successes: early.successes + late.successes - missing,
    rejected: early.rejected + late.rejected + missing,
    spanMs: early.spanMs + late.spanMs,
  };
  const history = historyOf(view, spec.Labels?.[stackLabel] ?? '');
  const lastSuccess = history.findLastIndex(
    ({ state, kind }) => state === 'succeeded' && kind !== 'existing',
  );
  const released = history[lastSuccess]?.content.services.find((each) => each.spec.Name === spec.Name)?.spec;
  // With that failure action, the release may have ended the successes on purpose.
  const isFresh =
    released?.UpdateConfig?.FailureAction !== 'continue' &&
    total(served, 'requests') < countMin &&
    (history.at(-1)?.createdAtMs ?? 0) - (history[lastSuccess]?.updatedAtMs ?? 0) < freshMs;
  const stored = history
    .slice(isFresh ? Math.max(0, lastSuccess) : lastSuccess + 1)
    .flatMap(({ steps }) => steps)
    .findLast(({ name, visits }) => name === spec.Name && visits)?.visits;
  return stored ?? (few.successes >= visitsMin ? few : undefined);
}

/** Stores the usual visits in the step, because the counts end with their leader. */
export function withUsualVisits(
  view: ClusterView,
  countedFor: (service: Readonly<Service>) => ServiceRequests | undefined,
  step: Step,
): Step {
  const service = step.stage === 'services' && !step.visits ? view.serviceByName(step.name) : undefined;
  const counted = service && countedFor(service);
  const visits = counted && usualVisits(view, service, counted);
  return visits ? { ...step, visits } : step;
}

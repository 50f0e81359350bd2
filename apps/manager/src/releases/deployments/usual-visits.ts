/** How a site served its visitors before its stack began to change. Pure. */
import { stackLabel, trafficPeriodsMs, type ClusterView, type Service } from '#libs/model';
import { historyOf, type Step, type Visits } from './deployment-table.js';
import {
  countMin,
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

/** Undefined if too few requests have succeeded. A leader that came during a release has only what the steps have stored. */
export function usualVisits(
  view: ClusterView,
  { spec }: Readonly<Service>,
  { before, served = before, older }: ServiceRequests,
): Visits | undefined {
  if (successesIn(served) >= countMin) return visitsIn(served);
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
  const isFresh =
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

/** An update by hand has no deployment to judge it, so this tells its rollout what the new version's requests show. Pure. */
import type { Change, ClusterView, Service, ServiceId } from '#libs/model';
import {
  changesRoute,
  latestRollout,
  markRequests,
  mayRepairRoute,
  type RequestVerdict,
} from '#libs/orchestrator';
import { isBeingDeployed } from './deployment-table.js';
import { hasTurnedVisitorsAway, mayFail } from './missing-pages.js';
import type { Requests } from './request-outcome.js';
import {
  countMin,
  hasSuccess,
  roundMs,
  sinceSuccess,
  successesIn,
  total,
  whyStalled,
  type Batch,
  type ServiceRequests,
} from './request-shares.js';

export function planFailingUpdate(
  { view, nowMs, requests }: { view: ClusterView; nowMs: number; requests: Pick<Requests, 'of'> },
  id: ServiceId,
): Change[] {
  const service = view.services.get(id);
  if (service?.rollouts === undefined) return [];
  const { state, kind, failsRequests, startedAtMs = 0 } = latestRollout(service);
  const counted = requests.of(view, service, nowMs);
  const hasNewTasks = kind === 'update' || kind === 'retry';
  const mark = (verdict: RequestVerdict): Change[] =>
    markRequests(service, mayFail(service) ? verdict : undefined);
  // The requests from before a change without new tasks count for the same version.
  if (failsRequests)
    return mark(hasPage(counted.current.slice(0, hasNewTasks ? undefined : 1)) ? undefined : 'failing');
  if (state !== 'running' || isBeingDeployed(view, service)) return mark(undefined);
  if (changesRoute(service)) return mark(judgeRoute(service, counted, startedAtMs));
  return mark(hasNewTasks ? judgeTasks(service, counted) : undefined);
}

const hasPage = (batches: readonly Batch[]): boolean => successesIn(batches) > total(batches, 'missing');

function judgeRoute(
  service: Readonly<Service>,
  counted: ServiceRequests,
  startedAtMs: number,
): RequestVerdict {
  const { current, recent, waiting } = counted;
  const run = sinceSuccess(recent);
  const isNew = run.every(({ atMs, errors }) => errors === 0 || atMs > startedAtMs - roundMs);
  const since = current.filter(({ atMs }) => atMs > startedAtMs);
  const failed = total(run, 'faults') + total(sinceSuccess(since), 'rejected');
  if (isNew && (failed >= countMin || whyStalled(service, counted))) return 'failing';
  const lastPage = since.findIndex((each) => hasPage([each]));
  const missing = total(since.slice(0, lastPage < 0 ? undefined : lastPage), 'missing');
  const before = current.filter(({ atMs }) => atMs <= startedAtMs);
  if (hasPage(before) && total(before, 'missing') === 0 && missing >= 2 * countMin) return 'failing';
  // An answer that arrives after the change may belong to a request that began before it.
  const isTried = since.some(
    (each) =>
      hasSuccess([each]) &&
      each.errors === 0 &&
      each.atMs - (1_000 * each.seconds!) / each.requests > startedAtMs + roundMs,
  );
  // The gateways use a new port only once it has been tested, so the first successes may be those of the old one.
  const pilesUp = total(sinceSuccess(since), 'stuck') > 0;
  return waiting > 0 && (!isTried || pilesUp) ? 'awaited' : undefined;
}

function judgeTasks(service: Readonly<Service>, counted: ServiceRequests): RequestVerdict {
  const { spec, previousSpec = spec, rollout } = service;
  const { recent, current, older, waiting } = counted;
  // Testers of a canary ask for missing pages on purpose, and its steps judge that themselves.
  if (rollout === undefined && hasTurnedVisitorsAway(counted)) return 'failing';
  if (hasSuccess(current)) return undefined;
  // Failures of both versions come from something else, unless the update has changed the way to both.
  const isOwn =
    hasSuccess(older) ||
    total(older, 'errors') + total(older, 'rejected') === 0 ||
    mayRepairRoute(previousSpec, spec);
  // A maintenance page answers 503 on purpose, so only the route's faults count.
  const failed = Math.min(total(recent, 'faults'), total(current, 'errors')) + total(current, 'rejected');
  if (isOwn && (failed >= countMin || whyStalled(service, counted))) return 'failing';
  return isOwn && waiting > 0 ? 'awaited' : undefined;
}

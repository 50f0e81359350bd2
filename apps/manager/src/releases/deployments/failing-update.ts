/** An update by hand has no deployment to judge it, so this tells its rollout if the new version fails every request. Pure. */
import type { Change, ClusterView, ServiceId } from '#libs/model';
import { changesRoute, latestRollout, markRequests } from '#libs/orchestrator';
import { isBeingDeployed } from './deployment-table.js';
import { mayFail } from './missing-pages.js';
import type { Requests } from './request-outcome.js';
import { countMin, hasSuccess, roundMs, sinceSuccess, total } from './request-shares.js';

export function planFailingUpdate(
  { view, nowMs, requests }: { view: ClusterView; nowMs: number; requests: Pick<Requests, 'of'> },
  id: ServiceId,
): Change[] {
  const service = view.services.get(id);
  if (service?.rollouts === undefined) return [];
  const { state, kind, failsRequests, startedAtMs = 0 } = latestRollout(view, service);
  const { recent, current, older } = requests.of(view, service, nowMs);
  // The requests from before a change without new tasks count for the same version.
  const own = kind === 'update' || kind === 'retry' ? current : current.slice(0, 1);
  if (failsRequests) return markRequests(service, !hasSuccess(own) && mayFail(service));
  if (state === 'running' && changesRoute(service) && !isBeingDeployed(view, service)) {
    const run = sinceSuccess(recent);
    const isNew = run.every(({ atMs, errors }) => errors === 0 || atMs > startedAtMs - roundMs);
    return markRequests(service, isNew && total(run, 'faults') >= countMin && mayFail(service));
  }
  if (state !== 'running' || (kind !== 'update' && kind !== 'retry') || hasSuccess(current)) return [];
  if (isBeingDeployed(view, service) || !mayFail(service)) return [];
  // A maintenance page answers 503 on purpose, and errors of both versions come from something else.
  const ownErrors = recent.filter(({ hasOwnError }) => hasOwnError);
  const isFailing =
    Math.min(total(ownErrors, 'faults'), total(current, 'errors')) >= countMin &&
    (hasSuccess(older) || total(older, 'errors') === 0);
  return markRequests(service, isFailing);
}

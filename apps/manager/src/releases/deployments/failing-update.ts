/** An update by hand has no deployment to judge it, so this tells its rollout if the new version fails every request. Pure. */
import type { Change, ClusterView, ServiceId } from '#libs/model';
import { latestRollout, markRequests } from '#libs/orchestrator';
import { isBeingDeployed } from './deployment-table.js';
import { mayFail } from './missing-pages.js';
import type { Requests } from './request-outcome.js';
import { countMin, hasSuccess, total } from './request-shares.js';

export function planFailingUpdate(
  { view, nowMs, requests }: { view: ClusterView; nowMs: number; requests: Pick<Requests, 'of'> },
  id: ServiceId,
): Change[] {
  const service = view.services.get(id);
  if (service?.rollouts === undefined) return [];
  const { state, kind, failsRequests } = latestRollout(view, service);
  const { recent, current, older } = requests.of(view, service, nowMs);
  if (failsRequests) return markRequests(service, !hasSuccess(current) && mayFail(service));
  if (state !== 'running' || (kind !== 'update' && kind !== 'retry') || hasSuccess(current)) return [];
  if (isBeingDeployed(view, service) || !mayFail(service)) return [];
  // A maintenance page answers 503 on purpose, and errors of both versions come from something else.
  const own = recent.filter(({ hasOwnError }) => hasOwnError);
  const isFailing =
    Math.min(total(own, 'faults'), total(current, 'errors')) >= countMin &&
    (hasSuccess(older) || total(older, 'errors') === 0);
  return markRequests(service, isFailing);
}

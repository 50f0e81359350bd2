/** `enxame rollout undo` has no deployment to judge it, so this fails it if the earlier version fails every request. Pure. */
import type { Change, ClusterView, IdSource, ServiceId, Task } from '#libs/model';
import { latestRollout, mayReturnFromUndo, pausedRollout, rolloutRules } from '#libs/orchestrator';
import { planAutomaticRollback } from '../../objects/services/service-changes.js';
import { isUndoneByHand } from './deployment-table.js';
import { mayHaveUpgradedData } from './paused-update.js';
import type { Requests } from './request-outcome.js';
import { hasSuccess, shares, total, whyBroken } from './request-shares.js';

export function planFailingUndo(
  {
    view,
    nowMs,
    newId,
    requests,
  }: { view: ClusterView; nowMs: number; newId: IdSource; requests: Pick<Requests, 'of'> },
  id: ServiceId,
): Change[] {
  const service = view.services.get(id);
  if (!service || !isUndoneByHand(view, service) || rolloutRules(service).failureAction === 'continue')
    return [];
  const { recent, current, older, before } = requests.of(view, service, nowMs);
  // The gateway's own errors come from the gap between two tasks, and those of both versions from something else.
  const isOwnFault =
    recent.some(({ hasOwnError }) => hasOwnError) && (hasSuccess(older) || total(older, 'errors') === 0);
  if (!isOwnFault || hasSuccess(current) || !whyBroken(service, { recent: current, before }, shares.undo))
    return [];
  const reason = 'a 5xx status for every request to the earlier version';
  const isOld = ({ revisionId, status }: Readonly<Task>): boolean =>
    revisionId !== service.revisionId && status.state === 'running';
  const tasks = view.tasksOfService(id);
  const back =
    mayReturnFromUndo(view, tasks, isOld) || !mayHaveUpgradedData(view, service, tasks)
      ? planAutomaticRollback({ view, nowMs, newId }, service, { reason })
      : undefined;
  if (back?.refusals.length === 0) return back.changes;
  const obstacle =
    back?.refusals[0]!.message ??
    `its image may have changed the data. To return anyway, run "enxame rollout undo ${service.spec.Name} --to ${latestRollout(service).from!.number}"`;
  return [pausedRollout(service, `${reason}. Cannot roll back: ${obstacle}`, nowMs)];
}

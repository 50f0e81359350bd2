/** True for a task's intermediate state changes, which require no decision. They are half of all events. */
import {
  compareTaskStates,
  hasNewPortWait,
  hasVolumeNews,
  type AppliedChange,
  type ClusterView,
  type StoreEvent,
} from '#libs/model';
import { dataMountsOf } from '#libs/orchestrator';

export function needsNoDecision(change: AppliedChange, view: ClusterView): boolean {
  if (change.table !== 'tasks') return false;
  const { before, after } = change;
  if (before === undefined || after === undefined) return false;
  if (before.desiredState !== after.desiredState || before.nodeId !== after.nodeId) return false;
  if (before.runningAtMs !== after.runningAtMs || before.status.upMs !== after.status.upMs) return false;
  if (hasVolumeNews(before.status, after.status)) return false;
  if (hasNewPortWait(before.status, after.status)) return false;
  const { state } = after.status;
  if (compareTaskStates(before.status.state, state) === 0) return true;
  // A task writes to its volumes long before its health check passes, and its `ready` may never have been stored.
  if (state === 'starting') return dataMountsOf(view, after).length === 0;
  return state === 'accepted' || state === 'preparing';
}

/** True if the event may give the leader's loops something to do. */
export function concernsLoops(event: StoreEvent, view: ClusterView): boolean {
  return event.changes.some((change) => !needsNoDecision(change, view));
}

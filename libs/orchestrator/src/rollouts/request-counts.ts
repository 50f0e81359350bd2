/**
 * The requests that each version has served in a rollout's current window. They are stored, so that a new leader
 * continues with the same numbers and every manager can show them. They have their own table, because changing the
 * service every second would wake its watchers.
 */
import {
  addTraffic,
  emptyTraffic,
  FeatureTable,
  isWanted,
  type Change,
  type ClusterView,
  type ObjectMeta,
  type RevisionId,
  type RevisionTraffic,
  type Service,
  type ServiceId,
  type ServiceTraffic,
} from '#libs/model';
import { oldRequestsMin, type Comparison } from './verdict.js';

interface RequestCounts extends ObjectMeta, Comparison {
  id: ServiceId;
  /** The version on trial. A row without it is counted afresh. */
  revisionId?: RevisionId;
  /** `windowMs` of the rollout when these were counted. */
  windowMs: number;
  /** The old version's requests in earlier windows, back to the last window in which it had enough of them. */
  earlier: RevisionTraffic;
}

export const requestCounts = new FeatureTable<RequestCounts>({
  name: 'rollouts/request-counts',
  isStatus: true,
});

const none = emptyTraffic();

/**
 * Adds the gateways' reports to a service's counts. Returns no changes unless it has a canary or blue-green rollout.
 */
export function countRequests(
  view: ClusterView,
  service: Readonly<Service>,
  reports: readonly ServiceTraffic['revisions'][],
): Change[] {
  const { id, rollout } = service;
  if (rollout === undefined) return [];
  const counts = countsOf(view, service);
  // Count only the versions in use. One that was rolled back may still fail the requests that it is draining.
  const judged = new Set<string | undefined>([rollout.revisionId, service.previousRevisionId]);
  for (const task of view.tasksOfService(id)) if (isWanted(task)) judged.add(task.revisionId);
  for (const [revisionId, traffic] of reports.flatMap((report) => Object.entries(report))) {
    if (!judged.has(revisionId)) continue;
    const side = revisionId === rollout.revisionId ? 'new' : 'old';
    counts[side] = added(counts[side], traffic);
  }
  const fields = { ...counts, revisionId: rollout.revisionId, windowMs: rollout.windowMs };
  const row = requestCounts.rows(view).get(id);
  if (row !== undefined) return [requestCounts.patch(row, fields)];
  // The empty patch fails the transaction if the service has been removed. Otherwise the new row would be left behind.
  return [{ op: 'patch', table: 'services', id, fields: {} }, requestCounts.put({ id, ...fields })];
}

/** When nearly all traffic goes to the new version, as after a blue-green switch, it is compared with the old one's earlier requests. */
export function comparisonOf(view: ClusterView, service: Readonly<Service>): Comparison {
  const { old, earlier, new: newer } = countsOf(view, service);
  return { old: old.requests < oldRequestsMin ? added(old, earlier) : old, new: newer };
}

function countsOf(view: ClusterView, service: Readonly<Service>): Comparison & { earlier: RevisionTraffic } {
  const row = requestCounts.rows(view).get(service.id);
  const { rollout } = service;
  const empty = { old: none, new: none, earlier: none };
  if (row === undefined || rollout === undefined) return empty;
  if (row.revisionId !== rollout.revisionId) return empty;
  if (row.windowMs === rollout.windowMs) return { old: row.old, new: row.new, earlier: row.earlier };
  return {
    old: none,
    new: none,
    earlier: row.old.requests < oldRequestsMin ? added(row.earlier, row.old) : row.old,
  };
}

function added(...parts: readonly RevisionTraffic[]): RevisionTraffic {
  const sum = emptyTraffic();
  for (const part of parts) {
    addTraffic(sum, part);
    if (part.abandoned) sum.abandoned = (sum.abandoned ?? 0) + part.abandoned;
    // An open request is in every report until it ends, so only the highest number is kept.
    if (part.waiting) sum.waiting = Math.max(sum.waiting ?? 0, part.waiting);
    if (part.streaming) sum.streaming = Math.max(sum.streaming ?? 0, part.streaming);
  }
  return sum;
}

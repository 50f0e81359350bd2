/** Counts every routed service's requests for the traffic rule, and decides when the counts are stored. */
import {
  managersWithout,
  stackLabel,
  type Change,
  type ClusterView,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceTraffic,
} from '#libs/model';
import {
  errorsIn,
  isJudgedByRequests,
  latestRollout,
  releaseRequests,
  sumOf,
  withRequests,
  type Release,
  type ReleaseCounts,
} from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { countsRequests, deployments } from '../deployments/deployment-table.js';

/** Outside a release, a service with errors causes one write in this time. */
const storeEveryMs = 5_000;

export function releaseOf(view: ClusterView, service: Readonly<Service>): Release | undefined {
  const deployment = deployments.find(view, 'open', service.spec.Labels?.[stackLabel] ?? '');
  // Do not count a canary's requests here, because its two sides have their own counts.
  if (deployment?.state === 'running')
    return { id: deployment.id, counts: !service.rollout && countsRequests(deployment, service) };
  if (isJudgedByRequests(service)) return { id: latestRollout(service).id, counts: true };
  return deployment && { id: deployment.id, counts: false };
}

export class ReleaseCounter {
  /** Also has the requests without an error, which are stored only once there is one. */
  readonly #counts = new Map<ServiceId, ReleaseCounts>();

  add(
    view: ClusterView,
    service: Readonly<Service>,
    reports: readonly ServiceTraffic['revisions'][],
    nowMs: number,
  ): Change[] {
    const { id, revisionId, stableRevisionId } = service;
    const row = releaseRequests.rows(view).get(id);
    const of = (revision: RevisionId | undefined) =>
      sumOf(reports.flatMap((report) => (revision && report[revision] ? errorsIn(report[revision]) : [])));
    const served = { current: of(revisionId), stable: of(stableRevisionId) };
    const earlier = this.#counts.get(id) ?? row ?? { recent: [] };
    const { recent, watch } = withRequests(earlier, service, served, releaseOf(view, service), nowMs);
    this.#counts.set(id, { recent, watch });
    if (managersWithout(view, 'rollout-checks').length > 0) return [];
    if (watch === undefined && sumOf(recent).bad === 0) return row ? [releaseRequests.delete(id)] : [];
    if (row === undefined) return [releaseRequests.put({ id, recent, watch })];
    const isStale =
      !isDeepStrictEqual(sumOf(recent), sumOf(row.recent)) &&
      Math.abs(nowMs - row.updatedAtMs) >= storeEveryMs;
    return isStale || !isDeepStrictEqual(watch, row.watch)
      ? [releaseRequests.patch(row, { recent, watch })]
      : [];
  }

  /** Drops old counts, and the rows of services that have had no request since or are gone. */
  sweep(view: ClusterView, nowMs: number): Change[] {
    const stored = new Set(Array.from(releaseRequests.rows(view).all(), ({ id }) => id));
    return [...new Set([...stored, ...this.#counts.keys()])].flatMap((id) => {
      const service = view.services.get(id);
      if (service !== undefined) return stored.has(id) ? this.add(view, service, [], nowMs) : [];
      this.#counts.delete(id);
      return stored.has(id) ? releaseRequests.delete(id) : [];
    });
  }
}

/**
 * The gateways' reports that have not been counted yet. A new version's errors count only once its nodes have been
 * confirmed alive. If one of them turns out to be lost, the reports from that period are dropped for both versions.
 */
import {
  heartbeatPeriodDefault,
  nanosecondsPerMillisecond,
  type Change,
  type ClusterView,
  type NodeId,
  type RevisionId,
  type ServiceTraffic,
  type TrafficReport,
} from '#libs/model';
import { countRequests, hasJustLostTask, nodesOnTrial } from '#libs/orchestrator';
import { ReleaseCounter, releaseOf } from './release-counter.js';

interface Batch {
  sinceMs: number;
  /** The service's version at the time. */
  revisionId: RevisionId;
  reports: ServiceTraffic['revisions'][];
  /**
   * The nodes that have not been confirmed alive, and whose loss could explain the batch's errors. Absent until the
   * first error.
   */
  unheard?: Set<NodeId>;
}

/**
 * A node that has not been declared down after this many heartbeat periods counts as alive, even if it does not answer
 * pings.
 */
const heartbeatsMax = 5;

export class PendingReports {
  readonly releases = new ReleaseCounter();
  readonly #batches = new Map<string, Batch>();

  get isEmpty(): boolean {
    return this.#batches.size === 0;
  }

  add(view: ClusterView, report: TrafficReport, nowMs: number): void {
    for (const [id, { revisions }] of Object.entries(report.services)) {
      const service = view.services.get(id);
      if (service === undefined) continue;
      const { revisionId } = service;
      const batch: Batch = this.#batches.get(id) ?? { sinceMs: nowMs, revisionId, reports: [] };
      this.#batches.set(id, batch);
      batch.reports.push(revisions);
      const isJudged = service.rollout !== undefined || releaseOf(view, service)?.counts;
      if (isJudged && revisions[revisionId]?.errors) batch.unheard ??= new Set(nodesOnTrial(view, service));
    }
  }

  unheardNodes(): NodeId[] {
    return [...new Set([...this.#batches.values()].flatMap(({ unheard = [] }) => [...unheard]))];
  }

  heardFrom(nodeId: NodeId): void {
    for (const { unheard } of this.#batches.values()) unheard?.delete(nodeId);
  }

  /** Removes the reports that need not wait any longer, and returns the changes that count them. */
  take(view: ClusterView, nowMs: number): Change[] {
    const period = view.cluster?.spec.Dispatcher?.HeartbeatPeriod || heartbeatPeriodDefault;
    const waitMs = (heartbeatsMax * period) / nanosecondsPerMillisecond;
    return [...this.#batches].flatMap(([id, { sinceMs, revisionId, reports, unheard }]) => {
      const service = view.services.get(id);
      const counts =
        service?.revisionId === revisionId && !(unheard && hasJustLostTask(view, service, nowMs));
      if (counts && unheard?.size && nowMs - sinceMs < waitMs) return [];
      this.#batches.delete(id);
      return counts
        ? [...countRequests(view, service, reports), ...this.releases.add(view, service, reports, nowMs)]
        : [];
    });
  }
}

/** Counts each service's requests that have failed at the gateways since the last one that succeeded. */
import type { ClusterView, RevisionId, ServiceId, TrafficReport } from '#libs/model';

export interface FailureStreak {
  count: number;
  /** How many of the latest got no answer from the program. Any answer, even an error page, shows that it serves. */
  unanswered: number;
  /** By the leader's clock. */
  lastAtMs: number;
}

/** Failures say nothing about the present once no request has followed them for this long. */
const streakLifeMs = 60_000;

export class FailureStreaks {
  readonly #streaks = new Map<ServiceId, FailureStreak & { revisionId: RevisionId }>();

  add(view: ClusterView, report: TrafficReport, nowMs: number): void {
    for (const id of this.#streaks.keys())
      if (this.of(view, id, nowMs) === undefined) this.#streaks.delete(id);
    for (const [id, { routes = {} }] of Object.entries(report.services)) {
      const service = view.services.get(id);
      if (service === undefined) continue;
      const counts = Object.values(routes);
      const count = counts.reduce((sum, { errors }) => sum + errors, 0);
      const unanswered = counts.reduce((sum, each) => sum + (each.unanswered ?? 0), 0);
      const before = this.#streaks.get(service.id);
      if (counts.some(({ requests, errors }) => requests > errors)) this.#streaks.delete(service.id);
      else if (count > 0)
        this.#streaks.set(service.id, {
          count: count + (before?.count ?? 0),
          unanswered: unanswered < count ? 0 : unanswered + (before?.unanswered ?? 0),
          lastAtMs: nowMs,
          revisionId: service.revisionId,
        });
    }
  }

  /** Undefined unless the latest requests to the service's current version have failed. */
  of(view: ClusterView, id: ServiceId, nowMs: number): FailureStreak | undefined {
    const streak = this.#streaks.get(id);
    const isCurrent = streak !== undefined && streak.revisionId === view.services.get(id)?.revisionId;
    return isCurrent && nowMs - streak.lastAtMs < streakLifeMs ? streak : undefined;
  }
}

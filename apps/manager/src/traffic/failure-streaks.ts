/** Counts each service's requests that have failed at the gateways since the last one that succeeded. */
import type {
  ClusterView,
  RevisionId,
  RevisionTraffic,
  Service,
  ServiceId,
  TrafficReport,
} from '#libs/model';

export interface FailureStreak {
  count: number;
  /** How many of the latest got no answer from the program. Any answer, even an error page, shows that it serves. */
  unanswered: number;
  /** How many of the latest were failures of a new version, whose predecessor worked. */
  regressed: number;
  /** By the leader's clock. */
  lastAtMs: number;
}

/** Failures say nothing about the present once no request has followed them for this long. */
const streakLifeMs = 60_000;

/** A version is compared with its predecessor for this long, or until it has answered a request itself. */
const comparisonMs = 600_000;

/** Every site has a few. More mean that the version had a fault of its own. */
const strayFailuresMax = 2;

interface Answers {
  revisionId: RevisionId;
  succeededAtMs?: number;
  failedAtMs?: number;
  /** Since the last minute without one. */
  failures: number;
  /** When this version followed one whose recent requests had succeeded. */
  followedSoundAtMs?: number | undefined;
}

export class FailureStreaks {
  readonly #answers = new Map<ServiceId, Answers>();
  readonly #streaks = new Map<ServiceId, FailureStreak & { revisionId: RevisionId }>();

  add(view: ClusterView, report: TrafficReport, nowMs: number): void {
    for (const id of this.#streaks.keys())
      if (this.of(view, id, nowMs) === undefined) this.#streaks.delete(id);
    for (const id of this.#answers.keys()) if (view.services.get(id) === undefined) this.#answers.delete(id);
    for (const [id, { routes = {}, revisions }] of Object.entries(report.services)) {
      const service = view.services.get(id);
      if (service === undefined) continue;
      const counts = Object.values(routes);
      const count = counts.reduce((sum, { errors }) => sum + errors, 0);
      const unanswered = counts.reduce((sum, each) => sum + (each.unanswered ?? 0), 0);
      const isDeclined = counts.some(({ declined }) => declined);
      const hasSucceeded = counts.some(({ requests, errors }) => requests > errors);
      const isNew = this.#followsSoundVersion(
        service,
        { hasSucceeded, failures: count, own: revisions[service.revisionId] },
        nowMs,
      );
      const before = this.#streaks.get(service.id);
      if (hasSucceeded) this.#streaks.delete(service.id);
      else if (count > 0)
        this.#streaks.set(service.id, {
          count: count + (before?.count ?? 0),
          unanswered: unanswered < count ? 0 : unanswered + (before?.unanswered ?? 0),
          regressed: isNew && !isDeclined ? count + (before?.regressed ?? 0) : 0,
          lastAtMs: nowMs,
          revisionId: service.revisionId,
        });
    }
  }

  /** Notes a report's outcome. True while the service's version is still compared with a sound predecessor. */
  #followsSoundVersion(
    service: Readonly<Service>,
    {
      hasSucceeded,
      failures,
      own,
    }: { hasSucceeded: boolean; failures: number; own: RevisionTraffic | undefined },
    nowMs: number,
  ): boolean {
    const isWithin = (ms: number, atMs = -Infinity): boolean => nowMs - atMs < ms;
    const { id, revisionId } = service;
    const known = this.#answers.get(id);
    const recentFailures = isWithin(streakLifeMs, known?.failedAtMs) ? known!.failures : 0;
    // A version that never answered passes its comparison on, so that an attempted fix is judged like it.
    const wasSound =
      isWithin(comparisonMs, known?.followedSoundAtMs) ||
      (isWithin(comparisonMs, known?.succeededAtMs) && recentFailures <= strayFailuresMax);
    const answers: Answers =
      known?.revisionId === revisionId
        ? known
        : { revisionId, failures: 0, ...(wasSound && { followedSoundAtMs: nowMs }) };
    this.#answers.set(id, answers);
    if (failures > 0) {
      answers.failures = failures + (answers === known ? recentFailures : 0);
      answers.failedAtMs = nowMs;
    }
    if (hasSucceeded) answers.succeededAtMs = nowMs;
    // During the rollout, an old task may have answered, so only the version's own requests count.
    if (own !== undefined && own.requests > own.errors) answers.followedSoundAtMs = undefined;
    return isWithin(comparisonMs, answers.followedSoundAtMs);
  }

  /** Undefined unless the latest requests to the service's current version have failed. */
  of(view: ClusterView, id: ServiceId, nowMs: number): FailureStreak | undefined {
    const streak = this.#streaks.get(id);
    const isCurrent = streak !== undefined && streak.revisionId === view.services.get(id)?.revisionId;
    return isCurrent && nowMs - streak.lastAtMs < streakLifeMs ? streak : undefined;
  }
}

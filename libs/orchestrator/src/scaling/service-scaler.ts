/**
 * Decides the replica count of one service. It remembers only recent measurements, so a new leader starts with an empty
 * scaler, which does not lower the count for a whole window. Pure.
 */
import { formatDuration, withinRange } from '#libs/model';
import { RequestMetric } from './request-metric.js';
import { scaleMetrics, type ScaleSettings } from './settings.js';
import { readTaskMetric, type Reading, type Tasks } from './task-metrics.js';

export interface Observation extends Tasks {
  nowMs: number;
  settings: ScaleSettings;
  /** When the count last changed. */
  scaledAtMs: number;
  isRollingOut: boolean;
  /** The sum over the gateways that report. */
  openRequests: number;
  /** Set to the reason if there may be open requests that no gateway has reported. */
  trafficGap: string | undefined;
}

export interface Verdict {
  replicas: number;
  /** Why the count changes, or why it stays. */
  reason: string;
  readings: Reading[];
}

/** Time for the tasks' measurements to show the effect of the last change. */
const pauseMs = 15_000;
/**
 * One step up based on the tasks' measurements at most doubles the count, or adds this many replicas if that is more.
 */
const stepMin = 4;

export class ServiceScaler {
  #requests = new RequestMetric();
  /**
   * The replica counts that were needed within the last `down-after`, without those that a later count has exceeded.
   * The oldest, which is therefore the highest, comes first.
   */
  #needs: { atMs: number; replicas: number }[] = [];
  #replicas: number | undefined;
  #activeAtMs: number;

  constructor(nowMs: number) {
    this.#activeAtMs = nowMs;
  }

  /** Restarts the idle time. */
  noteActivity(nowMs: number): void {
    this.#activeAtMs = nowMs;
  }

  /** Call once a second. */
  decide(now: Observation): Verdict {
    const { nowMs, replicas, settings } = now;
    // A count that was set by an earlier leader or a user, not by this scaler, is kept for one window.
    if (replicas !== this.#replicas && replicas > (this.#needs[0]?.replicas ?? 0))
      this.#remember(now, replicas);
    this.#replicas = replicas;
    if (replicas === 0) {
      this.#needs = [];
      this.#requests = new RequestMetric();
      this.noteActivity(nowMs);
      return { replicas, reason: 'scaled to zero, waiting for a request', readings: [] };
    }
    const readings = this.#read(now);
    if (isActive(now, readings)) this.noteActivity(nowMs);
    if (settings.range.min === 0 && nowMs - this.#activeAtMs >= settings.idleMs)
      return { replicas: 0, reason: `no requests for ${formatDuration(settings.idleMs)}`, readings };
    return { ...this.#follow(now, readings), readings };
  }

  #read(now: Observation): Reading[] {
    const { nowMs, settings, openRequests: open, loads, trafficGap } = now;
    return scaleMetrics.flatMap((metric): Reading[] => {
      const target = settings.targets[metric];
      if (target === undefined) return [];
      if (metric !== 'requests') return [readTaskMetric(metric, target, settings, now)];
      const { downAfterMs } = settings;
      const reading = this.#requests.read({ nowMs, open, running: loads.length, target, downAfterMs });
      return [{ ...reading, missing: trafficGap }];
    });
  }

  #follow(now: Observation, readings: readonly Reading[]): Omit<Verdict, 'readings'> {
    const { nowMs, replicas, settings, scaledAtMs } = now;
    const { range, downAfterMs } = settings;
    const sinceChangeMs = Math.abs(nowMs - scaledAtMs);
    const allowed = ({ metric, replicas: wanted }: Reading): number => {
      if (metric === 'requests') return wanted;
      return Math.min(
        wanted,
        sinceChangeMs < pauseMs ? replicas : Math.max(2 * replicas, replicas + stepMin),
      );
    };
    const highest = readings.reduce((best, each) => (allowed(each) > allowed(best) ? each : best));
    const needed = withinRange(range, Math.max(1, allowed(highest)));
    const hold = now.isRollingOut
      ? 'a rollout is in progress'
      : readings.find(({ missing }) => missing)?.missing;
    this.#remember(now, hold === undefined ? needed : Math.max(needed, replicas));
    if (needed > replicas) return { replicas: needed, reason: highest.text };
    const wanted = Math.max(...readings.map((reading) => reading.replicas));
    if (wanted > replicas)
      return {
        replicas,
        reason:
          replicas === range.max
            ? 'at the maximum number of replicas'
            : 'waiting for the last change to take effect',
      };
    if (hold !== undefined) return { replicas, reason: `not scaling down: ${hold}` };
    if (needed === replicas) return { replicas, reason: 'steady' };
    const enough = withinRange(range, this.#needs[0]!.replicas);
    if (enough >= replicas || sinceChangeMs < Math.min(pauseMs, downAfterMs))
      return {
        replicas,
        reason: `will scale down if the load stays low for ${formatDuration(downAfterMs)}`,
      };
    return {
      replicas: enough,
      reason: `${highest.text}; ${enough} ${enough === 1 ? 'replica' : 'replicas'} would have been enough for the last ${formatDuration(downAfterMs)}`,
    };
  }

  #remember({ nowMs, settings }: Observation, replicas: number): void {
    this.#needs = this.#needs.filter(
      (need) => need.replicas > replicas && need.atMs > nowMs - settings.downAfterMs,
    );
    this.#needs.push({ atMs: nowMs, replicas });
  }
}

/** A service counts as active unless it is known to be idle. A service that has not started yet is not idle. */
function isActive(now: Observation, readings: readonly Reading[]): boolean {
  if (now.openRequests > 0 || now.trafficGap !== undefined || now.isRollingOut || now.loads.length === 0)
    return true;
  return readings.some(
    ({ metric, current, missing }) => metric === 'url' && (current !== 0 || missing !== undefined),
  );
}

/**
 * Computes the replicas needed for a service's open requests. Source: Knative, `autoscaler/scaling/autoscaler.go`.
 * Pure.
 */
import { rounded, roundedUp, type Reading } from './task-metrics.js';

const stableWindowMsMax = 60_000;
/**
 * Half of Knative's 6 s panic window, so that tasks are added within 3 s of a jump in load, including reporting time.
 */
const burstWindowMs = 3_000;
/** A burst begins when the short window calls for this many times the running tasks. */
const burstFactor = 2;

export class RequestMetric {
  /** Oldest first. */
  readonly #samples: { atMs: number; open: number }[] = [];
  #burstUntilMs = 0;

  /** Call once a second. */
  read(now: { nowMs: number; open: number; running: number; target: number; downAfterMs: number }): Reading {
    const { nowMs, open, running, target, downAfterMs } = now;
    const stableWindowMs = Math.max(burstWindowMs, Math.min(stableWindowMsMax, downAfterMs));
    this.#samples.push({ atMs: nowMs, open });
    while (this.#samples[0]!.atMs <= nowMs - stableWindowMs) this.#samples.shift();
    const stable = this.#meanAfter(-Infinity);
    // Shorten the window by half a second, so that a timer that fires early does not add a sample to it.
    const burst = this.#meanAfter(nowMs - burstWindowMs + 500);
    if (roundedUp(burst / target) >= burstFactor * Math.max(1, running))
      this.#burstUntilMs = nowMs + stableWindowMs;
    const mean = nowMs < this.#burstUntilMs ? Math.max(stable, burst) : stable;
    return {
      metric: 'requests',
      target,
      current: mean / Math.max(1, running),
      replicas: roundedUp(mean / target),
      text: `${rounded(mean)} open requests (target ${target} per task)`,
    };
  }

  #meanAfter(fromMs: number): number {
    const samples = this.#samples.filter(({ atMs }) => atMs > fromMs);
    return samples.reduce((sum, { open }) => sum + open, 0) / samples.length;
  }
}

/** Tracks a problem's severity over time, so that a short peak or dip triggers no alert. Pure. */
import { severities, type Problem } from '#libs/status';

/** 0 for a problem without a severity. */
export const rankOf = ({ severity }: Pick<Problem, 'severity'>): number =>
  severity === undefined ? 0 : severities.indexOf(severity) + 1;

export class SeverityTrend {
  /** For each rank from 1: whether the problem is at least that severe, and since when that has been so. */
  readonly #steps: { isReached: boolean; sinceMs: number }[] = [];
  #beganAtMs: number | undefined;

  note(rank: number, nowMs: number): void {
    this.#beganAtMs ??= nowMs;
    for (const index of severities.keys())
      if (this.#steps[index]?.isReached !== rank > index)
        this.#steps[index] = { isReached: rank > index, sinceMs: nowMs };
  }

  /** The highest rank that has held without a break since that time. */
  lowestSince(atMs: number): number {
    return this.#steps.filter(({ isReached, sinceMs }) => isReached && sinceMs <= atMs).length;
  }

  /** Like `lowestSince`, but a rank that has held since the trend began may have held before. */
  lowestSeenSince(atMs: number): number {
    return this.lowestSince(Math.max(atMs, this.#beganAtMs ?? atMs));
  }

  /** The highest rank that the problem may have had since that time. */
  highestSince(atMs: number): number {
    return this.#steps.filter(({ isReached, sinceMs }) => isReached || sinceMs > atMs).length;
  }
}

/** A histogram of durations, with Prometheus-style buckets. */
export interface HistogramState {
  /** The number of observations in each bucket. The last entry counts those above all bounds. */
  counts: number[];
  bounds: readonly number[];
  sum: number;
}

/** Prometheus' default bounds, in seconds. */
const secondsBounds = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export function emptyHistogram(): HistogramState {
  return { counts: [...secondsBounds, 0].map(() => 0), bounds: secondsBounds, sum: 0 };
}

export function observe(histogram: HistogramState, seconds: number, times = 1): void {
  const above = histogram.bounds.findIndex((bound) => seconds <= bound);
  const index = above < 0 ? histogram.bounds.length : above;
  histogram.counts[index] = (histogram.counts[index] ?? 0) + times;
  histogram.sum += seconds * times;
}

/** Estimates a quantile as Prometheus' `histogram_quantile` does: linear within a bucket, and the last bound at most. 0 if empty. */
export function quantile({ counts, bounds }: HistogramState, share: number): number {
  let rank = share * counts.reduce((sum, count) => sum + count, 0);
  if (rank === 0) return 0;
  for (const [at, bound] of bounds.entries()) {
    const [count, lower] = [counts[at] ?? 0, bounds[at - 1] ?? 0];
    if (rank <= count) return lower + ((bound - lower) * rank) / count;
    rank -= count;
  }
  return bounds.at(-1) ?? 0;
}

/** Source of time, injected for tests. */
export interface Clock {
  /** Milliseconds since the epoch. */
  nowMs(): number;
  /**
   * Counts how often the clock has been set. Callers restart their waits then, because earlier times are no longer
   * comparable.
   */
  countSteps?(): number;
}

const stepMsMin = 5_000;

export function wallClock(nowMs: () => number, steadyMs: () => number): Required<Clock> {
  let [offsetMs, steps] = [nowMs() - steadyMs(), 0];
  return {
    nowMs,
    countSteps() {
      const earlierMs = offsetMs;
      offsetMs = nowMs() - steadyMs();
      if (Math.abs(offsetMs - earlierMs) >= stepMsMin) steps++;
      return steps;
    },
  };
}

/**
 * Throttles repeated log lines, such as those of endless retries. The first is written at once. Repeats are written at
 * growing intervals, with their count. Lines with different errors are throttled separately.
 */
import { describeError } from '#libs/model';
import type { Log } from './log.js';

interface Told {
  /** The next repetition after this time is written. */
  nextMs: number;
  pauseMs: number;
  lastMs: number;
  /** Repetitions since the line was last written. */
  times: number;
}

const pauseMsMin = 60_000;
const pauseMsMax = 16 * pauseMsMin;
/** Limits memory use, because external peers can cause any number of different lines. */
const linesMax = 500;

export function throttled(log: Log, nowMs: () => number = () => performance.now()): Log {
  const lines = new Map<string, Told>();
  return (level, message, fields = {}) => {
    const { error, ...rest } = fields;
    const line = JSON.stringify([level, message, rest, error === undefined ? '' : describeError(error)]);
    const now = nowMs();
    const told = lines.get(line);
    if (told !== undefined && now < told.nextMs) {
      told.times += 1;
      told.lastMs = now;
      return;
    }
    // A line that has not occurred for the longest pause counts as new, and starts again with the shortest pause.
    const goesOn = told !== undefined && now - told.lastMs < pauseMsMax;
    const pauseMs = goesOn ? Math.min(told.pauseMs * 2, pauseMsMax) : pauseMsMin;
    lines.delete(line);
    lines.set(line, { nextMs: now + pauseMs, pauseMs, lastMs: now, times: 0 });
    for (const oldest of lines.keys()) {
      if (lines.size <= linesMax) break;
      lines.delete(oldest);
    }
    log(level, message, goesOn ? { ...fields, times: told.times + 1 } : fields);
  };
}

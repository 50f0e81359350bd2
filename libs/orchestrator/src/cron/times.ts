/**
 * Computes the instants of a schedule. On days when the clocks change, a job with fixed hours still runs once per
 * scheduled time. A skipped time runs later by the size of the jump, and a repeated time runs at its first occurrence.
 * A job for every hour follows real time. (robfig/cron loses the skipped time and runs the repeated one twice.)
 */
import { invalidArgument } from '#libs/model';
import { nextWallTime, type Calendar } from './calendar.js';
import { parseSchedule, type CronSchedule } from './expression.js';
import type { TimeZone } from './time-zone.js';

/** Larger than any daylight saving jump. */
const jumpMs = 3 * 3_600_000;
/** More than any zone's offset. */
const dayMs = 86_400_000;
export const timesListedMax = 1000;

/** Strictly later than `afterMs`, and a whole second. */
export function nextTime(schedule: CronSchedule, afterMs: number): number {
  if ('everyMs' in schedule) return Math.floor(afterMs / 1000) * 1000 + schedule.everyMs;
  const { zone, calendar } = schedule;
  const offsetsNear = (atMs: number): number[] => [
    zone.offsetMs(atMs - jumpMs),
    zone.offsetMs(atMs + jumpMs),
  ];
  let wallMs = afterMs + Math.min(...offsetsNear(afterMs));
  let bestMs = Infinity;
  // Look beyond the first match, because around a clock change a later wall time can be an earlier instant.
  do {
    wallMs = nextWallTime(calendar, wallMs)!;
    for (const atMs of instantsOf(zone, calendar, wallMs))
      if (atMs > afterMs) bestMs = Math.min(bestMs, atMs);
  } while (bestMs === Infinity || wallMs - Math.max(...offsetsNear(bestMs)) < bestMs);
  return bestMs;
}

function instantsOf(zone: TimeZone, calendar: Calendar, wallMs: number): number[] {
  const [before, after] = [zone.offsetMs(wallMs - dayMs), zone.offsetMs(wallMs + dayMs)];
  const instants = [wallMs - before, wallMs - after].filter((atMs) => atMs + zone.offsetMs(atMs) === wallMs);
  return calendar.hours.size === 24 ? instants : [instants[0] ?? wallMs - before];
}

/**
 * Returns the last scheduled instant up to `untilMs`. At least one must lie after `afterMs`. The cost does not depend
 * on how many there are.
 */
export function latestTime(schedule: CronSchedule, afterMs: number, untilMs: number): number {
  if ('everyMs' in schedule) {
    const firstMs = nextTime(schedule, afterMs);
    return untilMs - ((untilMs - firstMs) % schedule.everyMs);
  }
  let [lowMs, highMs] = [afterMs, untilMs];
  while (highMs - lowMs > 1) {
    const middleMs = Math.floor((lowMs + highMs) / 2);
    if (nextTime(schedule, middleMs) <= untilMs) lowMs = middleMs;
    else highMs = middleMs;
  }
  return nextTime(schedule, lowMs);
}

/** Formats an instant like `2026-03-29T01:30:00Z`. */
export function formatInstant(atMs: number): string {
  return new Date(atMs).toISOString().replace('.000Z', 'Z');
}

/** `enxame cron next`. `from` is ISO 8601, in UTC unless it has an offset. Throws `invalid-argument`. */
export function listTimes(
  {
    expression,
    timezone,
    from,
    count = 5,
  }: { expression: string; timezone?: string; from?: string; count?: number },
  nowMs: number,
): string[] {
  if (count < 1 || count > timesListedMax)
    throw invalidArgument(`the count must be from 1 to ${timesListedMax}`);
  const schedule = parseSchedule(expression, timezone);
  let atMs = from === undefined ? nowMs : parseInstant(from);
  return Array.from({ length: count }, () => formatInstant((atMs = nextTime(schedule, atMs))));
}

export function parseInstant(text: string): number {
  const [, date, time = '00:00', offset = 'Z'] =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:?\d\d)?)?$/i.exec(text.trim()) ??
    [];
  const atMs = Date.parse(`${date}T${time}${offset.toUpperCase()}`);
  // `Date.parse` accepts 30 February as 2 March.
  if (atMs >= 0 && new Date(date!).toISOString().startsWith(date!)) return atMs;
  throw invalidArgument(`invalid time "${text}": use a format such as 2026-03-29T01:30:00Z`);
}

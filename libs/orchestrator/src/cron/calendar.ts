/** Finds the next date and time that an expression's fields match. A wall time is what a clock shows, encoded as if it were UTC. */

export interface Calendar {
  seconds: ReadonlySet<number>;
  minutes: ReadonlySet<number>;
  hours: ReadonlySet<number>;
  days: ReadonlySet<number>;
  /** January is 1. */
  months: ReadonlySet<number>;
  /** Sunday is 0. */
  weekdays: ReadonlySet<number>;
  /**
   * Set if a day needs to match only one of the two day fields here, but crontab would require both, because one of
   * them starts with a star.
   */
  differsFromCrontab?: true;
  /** Neither day field is a star, so a day matches if one of them does. */
  eitherDay: boolean;
}

const [secondMs, minuteMs, hourMs, dayMs] = [1000, 60_000, 3_600_000, 86_400_000];
/** Two leap days are at most eight years apart. */
const searchMs = 9 * 366 * dayMs;

/** Strictly later than `afterMs`. Undefined if the fields match no date. */
export function nextWallTime(calendar: Calendar, afterMs: number): number | undefined {
  let wallMs = startOfNext(afterMs, secondMs);
  while (wallMs < afterMs + searchMs) {
    const date = new Date(wallMs);
    if (!calendar.months.has(date.getUTCMonth() + 1))
      wallMs = Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + 1);
    else if (!matchesDay(calendar, date)) wallMs = startOfNext(wallMs, dayMs);
    else if (!calendar.hours.has(date.getUTCHours())) wallMs = startOfNext(wallMs, hourMs);
    else if (!calendar.minutes.has(date.getUTCMinutes())) wallMs = startOfNext(wallMs, minuteMs);
    else if (!calendar.seconds.has(date.getUTCSeconds())) wallMs += secondMs;
    else return wallMs;
  }
  return undefined;
}

function matchesDay({ days, weekdays, eitherDay }: Calendar, date: Date): boolean {
  const [ofMonth, ofWeek] = [days.has(date.getUTCDate()), weekdays.has(date.getUTCDay())];
  return eitherDay ? ofMonth || ofWeek : ofMonth && ofWeek;
}

function startOfNext(ms: number, unitMs: number): number {
  return (Math.floor(ms / unitMs) + 1) * unitMs;
}

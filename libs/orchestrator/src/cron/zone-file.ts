/** Reads a file of /usr/share/zoneinfo (TZif version 2 or later, RFC 8536). Pure. */

/** A zone's offset from UTC at an instant, both in milliseconds. */
export type ZoneOffsets = (atMs: number) => number;

const headerBytes = 44;
const [hourMs, dayMs] = [3_600_000, 86_400_000];

/** Undefined for a file that is damaged or has an unknown kind of rule. */
export function parseZoneFile(file: Buffer): ZoneOffsets | undefined {
  if (!/^TZif[2-9]/.test(file.toString('latin1', 0, 5))) return undefined;
  try {
    // The first block repeats the data with 32-bit times.
    const { start, end, changeCount } = blockAt(file, blockAt(file, 0, 4).end, 8);
    if (end >= file.length) return undefined;
    const offsetOfType = (type: number): number =>
      1000 * file.readInt32BE(start + 9 * changeCount + 6 * type);
    const changes = Array.from({ length: changeCount }, (_, index) => ({
      atMs: 1000 * Number(file.readBigInt64BE(start + 8 * index)),
      offsetMs: offsetOfType(file.readUInt8(start + 8 * changeCount + index)),
    }));
    const firstMs = offsetOfType(0);
    const rule = parseRule(file.toString('latin1', end));
    if (
      rule === undefined ||
      [firstMs, ...changes.map(({ offsetMs }) => offsetMs)].some((ms) => Math.abs(ms) >= dayMs)
    )
      return undefined;
    return (atMs) =>
      atMs >= (changes.at(-1)?.atMs ?? -Infinity)
        ? rule(atMs)
        : (changes.findLast((change) => change.atMs <= atMs)?.offsetMs ?? firstMs);
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

function blockAt(
  file: Buffer,
  at: number,
  timeBytes: number,
): { start: number; end: number; changeCount: number } {
  const count = (index: number): number => file.readUInt32BE(at + 20 + 4 * index);
  // In the order of the header's counts: two kinds of flag, leap seconds, changes, types and letters.
  const entryBytes = [1, 1, timeBytes + 4, timeBytes + 1, 6, 1];
  const start = at + headerBytes;
  return {
    start,
    end: entryBytes.reduce((sum, bytes, index) => sum + bytes * count(index), start),
    changeCount: count(3),
  };
}

const namePattern = '(?:<[^>]+>|[A-Za-z]+)';
const timePattern = '([+-]?\\d{1,3}(?::\\d\\d){0,2})';
const changePattern = `,M(\\d\\d?\\.\\d\\.\\d)(?:/${timePattern})?`;
const rulePattern = new RegExp(
  `^\n${namePattern}${timePattern}(?:${namePattern}${timePattern}?${changePattern}${changePattern})?\n`,
);

/** The rule for times after the last listed change, such as `WET0WEST,M3.5.0/1,M10.5.0`. Its offsets count westwards. */
function parseRule(text: string): ZoneOffsets | undefined {
  const [, standard, summer, startDay, startTime = '2', endDay, endTime = '2'] = rulePattern.exec(text) ?? [];
  if (standard === undefined) return undefined;
  const standardMs = 0 - parseTimeMs(standard);
  if (startDay === undefined || endDay === undefined) return () => standardMs;
  const summerMs = summer === undefined ? standardMs + hourMs : 0 - parseTimeMs(summer);
  return (atMs) => {
    const year = new Date(atMs + standardMs).getUTCFullYear();
    const startMs = midnightOf(year, startDay) + parseTimeMs(startTime) - standardMs;
    const endMs = midnightOf(year, endDay) + parseTimeMs(endTime) - summerMs;
    const isSummer = startMs < endMs ? atMs >= startMs && atMs < endMs : atMs >= startMs || atMs < endMs;
    return isSummer ? summerMs : standardMs;
  };
}

function parseTimeMs(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.split(':').map(Number);
  return (text.startsWith('-') ? -1000 : 1000) * (Math.abs(hours) * 3600 + minutes * 60 + seconds);
}

/** `day` is `MONTH.WEEK.WEEKDAY`, where week 5 is the month's last. */
function midnightOf(year: number, day: string): number {
  const [month = 1, week = 1, weekday = 0] = day.split('.').map(Number);
  const firstMs = Date.UTC(year, month - 1);
  const ms = firstMs + (((weekday - new Date(firstMs).getUTCDay() + 7) % 7) + 7 * (week - 1)) * dayMs;
  return ms < Date.UTC(year, month) ? ms : ms - 7 * dayMs;
}

import { parseDurationMs } from '#libs/model';
import { InvalidArgumentError } from 'commander';

/** Converts a duration before now (`3d`) or a time (`2026-01-31 03:00`, local unless it has a zone) to RFC 3339. */
export function parseSince(given: string): string {
  const text = given.trim();
  const agoMs = parseDurationMs(text.toLowerCase());
  const [, day, time = '00:00'] = /^(\d{4}-\d\d-\d\d)(?:[T ](.+))?$/.exec(text) ?? [];
  const ms = agoMs === undefined ? Date.parse(day ? `${day}T${time}` : '') : Date.now() - agoMs;
  if (Number.isNaN(ms))
    throw new InvalidArgumentError(
      'It must be a duration, such as 30m or 3d, or a time, such as 2026-01-31T03:00.',
    );
  return new Date(Math.max(0, ms)).toISOString();
}

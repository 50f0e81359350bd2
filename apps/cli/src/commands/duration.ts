import { parseDurationMs } from '#libs/model';
import { InvalidArgumentError } from 'commander';

/** Parses a duration such as `1h30m` into whole seconds. */
export function parseDuration(text: string): number {
  const ms = parseDurationMs(text) ?? 0;
  if (ms < 1_000)
    throw new InvalidArgumentError('It must be a duration of at least 1s, such as 45s, 1h30m or 90d.');
  return Math.round(ms / 1_000);
}

import { parseDurationMs } from '#libs/model';
import { InvalidArgumentError } from 'commander';

/** An option's value, such as `1h30m`, in whole seconds. */
export function parseDuration(text: string): number {
  const ms = parseDurationMs(text) ?? 0;
  if (ms < 1_000)
    throw new InvalidArgumentError('It must be a duration of at least 1s, such as 45s, 1h30m or 90d.');
  return Math.round(ms / 1_000);
}

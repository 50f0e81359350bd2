import { InvalidArgumentError } from 'commander';

const unitSeconds: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

/** `90d` in seconds. */
export function parseDuration(text: string): number {
  const [, amount, unit = ''] = /^([1-9]\d{0,8})([smhd])$/.exec(text) ?? [];
  const seconds = unitSeconds[unit];
  if (seconds === undefined)
    throw new InvalidArgumentError('It must be a number followed by s, m, h or d, such as 90d.');
  return Number(amount) * seconds;
}

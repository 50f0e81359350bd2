import { parseDurationMs } from '#libs/model';
import { parseInstant } from './times.js';

/**
 * Returns the latest instant that `--at` allows. A time extends to the end of its last unit, so that a time copied from
 * a listing matches its backup.
 */
export function parseLimitMs(input: string, nowMs: number): number {
  const text = input.trim().replace(/ ?UTC$/i, 'Z');
  const agoMs = parseDurationMs(text.replace(/ ago$/, ''));
  if (agoMs !== undefined) return nowMs - agoMs;
  const [time, seconds, fraction] = /[T ]\d\d:\d\d(:\d\d(\.\d+)?)?/i.exec(text) ?? [];
  const unitMs = fraction ? 1 : seconds ? 1_000 : time ? 60_000 : 86_400_000;
  return parseInstant(text) + unitMs - 1;
}

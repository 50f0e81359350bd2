/** The filters common to all `docker ... prune` commands: labels and age. */
import { invalidArgument, parseDurationMs } from '#libs/model';
import { parseTimestamp } from './events.js';
import { labelsMatch } from './filters.js';
import type { Filters } from './contract.js';

export const pruneFilterNames = ['label', 'label!', 'until'] as const;

export interface PruneCandidate {
  labels: Readonly<Record<string, string>>;
  createdAtMs: number;
}

/** Returns a predicate that accepts objects that match every `label`, match no `label!`, and are older than `until`. */
export function prunableBy(filters: Filters, nowMs: number): (candidate: PruneCandidate) => boolean {
  const untilMs = untilMsOf(filters, nowMs) ?? Number.POSITIVE_INFINITY;
  // With several `label!` filters, Docker keeps only the objects that match all of them. Here, matching any of them
  // keeps an object.
  const excluded = (filters.get('label!') ?? []).map((label) => new Map([['label', [label]]]));
  return ({ labels, createdAtMs }) =>
    createdAtMs < untilMs &&
    labelsMatch(filters, 'label', labels) &&
    !excluded.some((one) => labelsMatch(one, 'label', labels));
}

/** Parses `until`: either a timestamp, or an age as a Go duration such as `24h`, `1h30m` or `1.5h`. */
export function untilMsOf(filters: Filters, nowMs: number): number | undefined {
  const values = filters.get('until') ?? [];
  if (values.length > 1) throw invalidArgument("filter 'until' takes one value");
  const [text] = values;
  if (text === undefined) return undefined;
  if (text === '') throw invalidArgument("filter 'until' is empty");
  // A plain number is a Unix time.
  const agoMs = text.trim() === '0' ? undefined : parseDurationMs(text);
  if (agoMs !== undefined) return nowMs - agoMs;
  const nanoseconds = parseTimestamp(text, `filter 'until=${text}'`);
  return nanoseconds === undefined ? 0 : Number(nanoseconds / 1_000_000n);
}

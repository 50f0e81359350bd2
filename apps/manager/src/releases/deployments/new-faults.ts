/**
 * One broken page is too small a share of a site's requests to fail a deployment, and the latest requests are too few to
 * show it. So each version's requests are also summed up, and compared with those of the last release. Pure.
 */
import { countMin, type Batch } from './request-shares.js';

/** Faults are new if their share has grown by this factor. */
const growth = 4;
/** With fewer requests to the last release, nothing is known of its faults. */
const earlierMin = 20;
/** Errors of a program that was warming up are over after this long, unless they came further apart. */
const calmMs = 5_000;

interface Sums {
  requests: number;
  errors: number;
  missing: number;
  stuck: number;
  firstErrorAtMs?: number;
  lastErrorAtMs?: number;
}

export interface Tally {
  version: string;
  /** Its deployment has succeeded. */
  isReleased: boolean;
  own: Sums;
  earlier: Sums | undefined;
}

/** `batch` is the current version's part of a report. Errors beside a dependency's outage are not its own. */
export function withTallied(
  tally: Tally | undefined,
  batch: Batch,
  {
    version,
    isReleased,
    isBesideOutage,
  }: Pick<Tally, 'version' | 'isReleased'> & Pick<Batch, 'isBesideOutage'>,
): Tally {
  const isSame = tally?.version === version;
  const sums: Sums = isSame ? tally.own : { requests: 0, errors: 0, missing: 0, stuck: 0 };
  const errors = isBesideOutage ? 0 : batch.errors;
  return {
    version,
    isReleased: isReleased || (isSame && tally.isReleased),
    earlier: !isSame && tally?.isReleased ? tally.own : tally?.earlier,
    own: {
      ...sums,
      requests: sums.requests + batch.requests,
      errors: sums.errors + errors,
      missing: sums.missing + (batch.missing ?? 0),
      stuck: sums.stuck + batch.stuck,
      ...(errors > 0 && { firstErrorAtMs: sums.firstErrorAtMs ?? batch.atMs, lastErrorAtMs: batch.atMs }),
    },
  };
}

export function newFaults({ own, earlier, isReleased }: Tally, nowMs: number): string | undefined {
  if (isReleased || earlier === undefined || earlier.requests < earlierMin) return undefined;
  const hasGrown = (kind: 'errors' | 'missing'): boolean =>
    own[kind] * earlier.requests > growth * earlier[kind] * own.requests;
  const { requests, errors, missing, stuck, firstErrorAtMs = 0, lastErrorAtMs = 0 } = own;
  const gapMs = (lastErrorAtMs - firstErrorAtMs) / (errors - 1);
  const ofAll = (count: number, all = requests): string => `${count} of the ${all} requests to this release`;
  if (errors > 1 && hasGrown('errors') && nowMs - lastErrorAtMs < Math.max(calmMs, 2 * gapMs))
    return `${ofAll(errors)} got a 5xx status`;
  if (stuck >= countMin + 2 * Math.max(0, earlier.stuck))
    return `${ofAll(stuck, requests + stuck)} got no answer`;
  return missing >= countMin && hasGrown('missing') ? `${ofAll(missing)} got a 4xx status` : undefined;
}

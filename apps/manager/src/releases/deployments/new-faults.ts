/**
 * One broken page is too small a share of a site's requests to fail a deployment, and the latest requests are too few to
 * show it. So each version's requests are also summed up, and compared with those of the last release. Pure.
 */
import { countMin, roundMs, type Batch } from './request-shares.js';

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
  /** The time that the requests took, and the period in which they were reported. */
  seconds: number;
  fromMs: number;
  untilMs: number;
  firstErrorAtMs?: number;
  lastErrorAtMs?: number;
  /** Since when more requests than usual have been waiting. A busy site always has some, but never for long. */
  piledAtMs?: number | undefined;
}

export interface Tally {
  version: string;
  /** Its deployment has succeeded. */
  isReleased: boolean;
  own: Sums;
  earlier: Sums | undefined;
}

/** Twice as many requests as waited at the last release's end, or on its average. A slow site always has many. */
function usualPile(earlier: Sums | undefined): number {
  if (earlier === undefined) return 0;
  const { stuck, seconds, fromMs, untilMs } = earlier;
  return 2 * Math.max(stuck, Math.floor((1_000 * seconds) / Math.max(roundMs, untilMs - fromMs)));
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
  const sums: Sums = isSame
    ? tally.own
    : { requests: 0, errors: 0, missing: 0, stuck: 0, seconds: 0, fromMs: batch.atMs, untilMs: batch.atMs };
  const errors = isBesideOutage ? 0 : batch.errors;
  const earlier = !isSame && tally?.isReleased ? tally.own : tally?.earlier;
  const stuck = sums.stuck + batch.stuck;
  return {
    version,
    isReleased: isReleased || (isSame && tally.isReleased),
    earlier,
    own: {
      ...sums,
      requests: sums.requests + batch.requests,
      errors: sums.errors + errors,
      missing: sums.missing + (batch.missing ?? 0),
      stuck,
      seconds: sums.seconds + (batch.seconds ?? 0),
      untilMs: batch.atMs,
      piledAtMs: stuck > 1 + usualPile(earlier) ? (sums.piledAtMs ?? batch.atMs) : undefined,
      ...(errors > 0 && { firstErrorAtMs: sums.firstErrorAtMs ?? batch.atMs, lastErrorAtMs: batch.atMs }),
    },
  };
}

/** `text` is missing while the failures are too few to tell, so that more requests are worth a short wait. */
export function newFaults({ own, earlier, isReleased }: Tally, nowMs: number): { text?: string } | undefined {
  if (isReleased || earlier === undefined || earlier.requests < earlierMin) return undefined;
  const hasGrown = (kind: 'errors' | 'missing'): boolean =>
    own[kind] > 1 && own[kind] * earlier.requests > growth * earlier[kind] * own.requests;
  const {
    requests,
    errors,
    missing,
    stuck,
    firstErrorAtMs = 0,
    lastErrorAtMs = 0,
    piledAtMs = Infinity,
  } = own;
  const gapMs = (lastErrorAtMs - firstErrorAtMs) / (errors - 1);
  const ofAll = (count: number, what: string, all = requests) => ({
    text: `${count} of the ${all} requests to this release got ${what}`,
  });
  if (hasGrown('errors') && nowMs - lastErrorAtMs < Math.max(calmMs, 2 * gapMs))
    return ofAll(errors, 'a 5xx status');
  if (stuck >= countMin + usualPile(earlier) && nowMs - piledAtMs >= 2 * roundMs)
    return ofAll(stuck, 'no answer', requests + stuck);
  if (missing >= countMin && hasGrown('missing')) return ofAll(missing, 'a 4xx status');
  return hasGrown('missing') || piledAtMs < Infinity ? {} : undefined;
}

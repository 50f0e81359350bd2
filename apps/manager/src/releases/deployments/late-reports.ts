/** A gateway keeps serving while its agent hangs or restarts, so its silence does not mean that the visitors have left. Pure. */
import { trafficPeriodsMs, type TrafficReport } from '#libs/model';
import { pauseMsMax, roundMs } from './request-shares.js';

/** As long as an update waits for such a node. */
const silenceMsMax = 65_000;
/** By then its visitors have been sent elsewhere. */
const missingMsMax = 900_000;
/** An agent that returns may need a round to read its gateway's log. */
const backlogMs = 2 * roundMs;

export interface LastReport {
  services: TrafficReport['services'];
  atMs: number;
  /** When the next report counts as late. */
  dueAtMs: number;
  /** When a late one last arrived. */
  resumedAtMs: number | undefined;
}

export function nextReport(
  last: LastReport | undefined,
  { services, isOff }: TrafficReport,
  atMs: number,
): LastReport {
  const periodMs = trafficPeriodsMs[Object.keys(services).length > 0 ? 'busy' : 'idle'];
  return {
    services,
    atMs,
    dueAtMs: isOff ? Infinity : atMs + periodMs + roundMs,
    resumedAtMs:
      last !== undefined && atMs > last.dueAtMs && atMs - last.atMs < silenceMsMax ? atMs : last?.resumedAtMs,
  };
}

/**
 * Whether a gateway may have served requests to a site that it has not reported: `late` while that is worth waiting for,
 * and `missing` afterwards. `visitedAtMs` is when it last reported one.
 */
export function unreported(
  { atMs, dueAtMs, resumedAtMs = -Infinity }: LastReport,
  visitedAtMs: number,
  nowMs: number,
): 'late' | 'missing' | undefined {
  if (nowMs <= dueAtMs)
    return nowMs - resumedAtMs < backlogMs && nowMs - visitedAtMs < silenceMsMax + pauseMsMax
      ? 'late'
      : undefined;
  if (atMs - visitedAtMs >= pauseMsMax || nowMs - atMs >= missingMsMax) return undefined;
  return nowMs - atMs < silenceMsMax ? 'late' : 'missing';
}

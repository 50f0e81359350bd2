/** How long a deployment waits for a quiet site's visitors to show that it still works. Pure. */
import type { Step } from './deployment-table.js';
import {
  countMin,
  roundMs,
  sinceNewErrors,
  sinceSuccess,
  successesIn,
  total,
  visitsMin,
  type Batch,
  type ServiceRequests,
} from './request-shares.js';
import { visitsIn } from './usual-visits.js';

/** A little more than a monitor's 30 s. For a site with fewer visitors, the wait would be too long. */
const gapMsMax = 35_000;
/** Somebody who has tried the site by hand must not delay the next deployment for longer. */
const silenceMsMax = 45_000;
/** For a change to reach every node, and for the requests from before that to be reported. */
const spreadMs = 3_000;
/** In usual gaps between two requests: after so long the visitors have left, and so long it takes to reach a verdict. */
const gaps = { silence: 3, verdict: countMin + 3 };

interface Counting {
  nowMs: number;
  /** When the deployment had nothing left to do but wait. */
  sinceMs: number;
  /** When this leader began to count requests. */
  countedSinceMs: number;
  /** The service is a site that was released before that, so its visitors may only be unknown. */
  isInherited: boolean;
  /** The deployment's number. */
  deployment: number | undefined;
  /** Some service has changed without new tasks, as with a route's label or a DNS alias, so no monitor time has tried that. */
  keepsTasks: boolean;
}

/** A version that fails most requests still serves one now and then, so errors are answered only by several successes in a row. */
function isUnsettled(sinceErrors: readonly Batch[]): boolean {
  const run = sinceErrors.slice(
    0,
    sinceErrors.findIndex(({ errors }) => errors > 0),
  );
  return sinceErrors.length > 0 && successesIn(run) < Math.min(visitsMin, total(sinceErrors, 'errors') + 1);
}

/** The mean time to an answer, in the slowest batch. */
const answerMsOf = (batches: readonly Batch[]): number =>
  Math.max(0, ...batches.map(({ seconds = 0, requests }) => (1_000 * seconds) / Math.max(1, requests)));

/**
 * True while a site's visitors keep coming at their usual pace, and none has been served by what the deployment has
 * changed. A fixed time would end before the next of them, or before enough have failed for a verdict.
 */
export function awaitsNextVisitor(
  step: Step,
  steps: readonly Step[],
  { recent, current, before, waiting, visitedAtMs }: ServiceRequests,
  { nowMs, sinceMs, countedSinceMs, isInherited, deployment, keepsTasks }: Counting,
): boolean {
  const written = steps.filter(({ hasWritten }) => hasWritten);
  const seen = [...new Set([...recent, ...before])].sort((a, b) => b.atMs - a.atMs);
  const { requests, successes, rejected, spanMs } = step.visits ?? visitsIn(seen);
  const hasPace = requests > 1 && successes > 0;
  const mayHavePace = isInherited && rejected < 2 && sinceMs - countedSinceMs < 2 * gapMsMax;
  if (!(hasPace || mayHavePace) || written.length === 0) return false;
  // However busy a site is, its requests are reported only once in a round.
  const gapMs = hasPace ? Math.max(roundMs, spanMs / (requests - 1)) : gapMsMax;
  // A request that hangs has yet to be counted, and one that has failed is worth the longest wait.
  const run = sinceSuccess(recent);
  const isHanging = waiting > 0 && total(run, 'stuck') > 0;
  const isMixed = isUnsettled(sinceNewErrors({ recent, before }, deployment));
  const isSuspect =
    isMixed || (total(before, 'errors') === 0 && total(run, 'errors') + total(run, 'stuck') > 0);
  const silenceMs = isHanging ? 0 : Math.abs(nowMs - (visitedAtMs ?? countedSinceMs));
  // An answer that arrives after such a change may belong to a request that began before it.
  const triedMs = keepsTasks ? spreadMs + Math.min(2 * answerMsOf(current), silenceMsMax) : 0;
  const mayCome =
    gapMs <= gapMsMax &&
    silenceMs < Math.min(gaps.silence * gapMs, silenceMsMax) &&
    Math.abs(nowMs - sinceMs) < triedMs + gaps.verdict * (isSuspect ? gapMsMax : gapMs);
  const last = isMixed || total(run, 'errors') > 0 ? undefined : recent[run.length];
  if (!mayCome || last === undefined) return mayCome;
  if (keepsTasks) return last.atMs <= sinceMs + triedMs;
  // An earlier success counts only if nothing else has changed, and the new version has sent it.
  const own = current.filter(({ atMs }) => atMs >= last.atMs);
  const isOwn =
    written.every((each) => each === step) &&
    total(own, 'requests') > total(own, 'errors') + total(own, 'missing');
  return !isOwn && sinceMs - last.atMs >= roundMs;
}

/** Detects from a job's history that it no longer completes its work, although no run has failed. Pure. */
import { formatDuration } from '#libs/model';
import type { CronRun } from './tables.js';

/** A run is stuck once this many later runs have come due. Frequent jobs often skip a few by design. */
const overtakenTimesMax = 10;
const replacedInRowMax = 3;
const longRunMs = 3_600_000;
const slowdownMax = 3;

/** `runs` are oldest first. Returns a sentence without its full stop. */
export function whyStuck(
  runs: readonly Readonly<CronRun>[],
  { timeoutMs }: { timeoutMs?: number },
  nowMs: number,
): string | undefined {
  const oldest = runs.find(({ state }) => state === 'running');
  if (oldest === undefined) return undefined;
  const ended = runs
    .filter(({ state }) => state !== 'running' && state !== 'skipped')
    .slice(-replacedInRowMax);
  if (ended.length === replacedInRowMax && ended.every(({ state }) => state === 'replaced'))
    return `The last ${replacedInRowMax} runs were replaced before they finished`;
  const tookMs = nowMs - oldest.createdAtMs;
  const later = runs.at(-1)!.number - oldest.number;
  const successesMs = runs
    .filter(({ state }) => state === 'succeeded')
    .map((run) => run.updatedAtMs - run.createdAtMs);
  const isUnusual = successesMs.length === 0 ? later > 0 : tookMs > slowdownMax * Math.max(...successesMs);
  const isTooLong = timeoutMs === undefined && tookMs > longRunMs && isUnusual;
  if (later < overtakenTimesMax && !isTooLong) return undefined;
  const text = `Run ${oldest.number} has been running for ${formatDuration(tookMs - (tookMs % 1000))}`;
  if (later === 0 || runs.some(({ number, state }) => number > oldest.number && state !== 'skipped'))
    return text;
  return `${text}, and ${later === 1 ? 'the next run was' : `the next ${later} runs were`} skipped`;
}

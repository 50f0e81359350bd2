/**
 * Chooses which of the cluster states at a target a restore uses, and which expire. Each writer has one line of states.
 * Pure.
 */
import { writerGoneAfterMs, type Retention } from '#libs/model';
import type { ImageSnapshot, StateSnapshot } from './cluster-snapshots.js';
import { expiredBackups } from './retention.js';

export const stateRetention: Retention = { last: 10, daily: 7, weekly: 4, monthly: 6 };

export interface StateChoice {
  /** A prefix of the cluster's ID. */
  cluster?: string | undefined;
  line?: string | undefined;
  limitMs?: number | undefined;
}

/** Here and below, `states` are in the order in which they were written. */
export function latestOfEachLine(states: readonly StateSnapshot[]): StateSnapshot[] {
  return [...new Map(states.map((state) => [state.writer, state])).values()];
}

/**
 * Returns the latest state of each line that the user could mean, so a single state if the choice is clear. A restored
 * cluster may be a trial or the successor of its original, and the target does not show which. So its line replaces the
 * original's only once it has outlived the original by several days.
 */
export function stateCandidates(
  states: readonly StateSnapshot[],
  { cluster = '', line, limitMs = Infinity }: StateChoice,
): StateSnapshot[] {
  const matching = states.filter(
    ({ clusterId, writer, atMs }) =>
      clusterId.startsWith(cluster) && writer === (line ?? writer) && atMs <= limitMs,
  );
  // Skip clusters that never had a service, unless there are no others. They were attached only to look at the target.
  const used = new Set(matching.flatMap(({ clusterId, services }) => (services > 0 ? clusterId : [])));
  const latest = latestOfEachLine(matching.filter(({ clusterId }) => used.size === 0 || used.has(clusterId)));
  return latest.filter((old) => !latest.some((copy) => hasOutlived(copy, old, matching)));
}

/**
 * Whether a restored copy has kept making backups long after its original's last one. It counts the days that have a
 * backup instead of subtracting times, so that one jump of a clock cannot make it true.
 */
function hasOutlived(
  copy: StateSnapshot,
  original: StateSnapshot,
  states: readonly StateSnapshot[],
): boolean {
  const dayMs = 86_400_000;
  const since = states.slice(states.indexOf(original) + 1).filter(({ writer }) => writer === copy.writer);
  const days = new Set(since.map(({ atMs }) => Math.floor(atMs / dayMs)));
  return copy.ancestors.includes(original.writer) && days.size >= writerGoneAfterMs / dayMs;
}

/** The IDs of the writer's states that have expired, and of its images that no remaining state of any line uses. */
export function expiredStates(
  { states, images }: { states: readonly StateSnapshot[]; images: readonly ImageSnapshot[] },
  writer: string,
  retention = stateRetention,
): string[] {
  const own = states.filter((state) => state.writer === writer);
  const expired = own.length === 0 ? [] : expiredBackups(own, own.at(-1)!, [retention]);
  const used = new Set(states.flatMap((state) => (expired.includes(state) ? [] : state.images)));
  return [...expired, ...images.filter((image) => image.writer === writer && !used.has(image.id))].map(
    ({ id }) => id,
  );
}

/** Finds out whether a copy is of data that the user has replaced since. Promoting it would bring that data back. Pure. */
import type { ClusterView } from '#libs/model';
import { backupRecords } from './backup-records.js';
import { isLostVolume } from './lost-volumes.js';
import { promotions, type StandbyCopy } from './standbys.js';
import { locationsOfVolume } from './tables.js';

/**
 * A restore, an import, an undo and a move all end with `relocate`, which writes the volume's locations again. The home's
 * record would not do, because it also changes when a service pins the volume. A handover relocates the same data.
 */
function isReplaced(view: ClusterView, volume: string, copy: StandbyCopy, nowMs: number): boolean {
  const isPromotion = (version: number): boolean =>
    [...promotions.rows(view).all()].some(
      (each) => each.state === 'done' && (each.doneVersion ?? each.version) === version,
    );
  // A time after `nowMs` was stored before the clock was set back, and no round could get past it.
  const isLater = (atMs: number): boolean => copy.atMs < atMs && atMs <= nowMs;
  const { lastRestore, version = 0 } = backupRecords.rows(view).get(volume) ?? {};
  return (
    locationsOfVolume(view, volume)
      .filter((row) => row.updatedAtMs !== row.createdAtMs && !row.standIn && !isPromotion(row.version))
      .some((row) => (copy.index === undefined ? isLater(row.updatedAtMs) : copy.index < row.version)) ||
    (version > (copy.index ?? 0) && isLater(lastRestore?.atMs ?? 0))
  );
}

export const replacedVolumesOf = (view: ClusterView, copy: StandbyCopy, nowMs = Infinity): string[] =>
  Object.keys(copy.volumes).filter((name) => isReplaced(view, name, copy, nowMs));

export const beforeReplacement = 'is from before the last restore, import, undo or move of volume';

/** The sentence that follows any advice to promote such a copy. */
export function replacementWarning(view: ClusterView, copy: StandbyCopy): string | undefined {
  // A cluster's recovery also writes the locations of the volumes that it has lost, without replacing their data.
  const name = replacedVolumesOf(view, copy).find(
    (each) => !isLostVolume(view, each) || wasRestoredSince(view, each, copy),
  );
  return name && `That brings back earlier data, because the copy ${beforeReplacement} ${name}`;
}

export const wasRestoredSince = (view: ClusterView, volume: string, { atMs }: { atMs: number }): boolean =>
  (backupRecords.rows(view).get(volume)?.lastRestore?.atMs ?? 0) > atMs;

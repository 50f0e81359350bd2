/** A new backup becomes the one that a restore picks, so a scheduled one must continue the data of the latest. Pure. */
import type { VolumeBackup } from '#libs/model';
import type { LocalVolume } from '#libs/runtime';

export function whyNotNext(
  { name, createdAtMs, moveId }: Pick<LocalVolume, 'name' | 'createdAtMs' | 'moveId'>,
  { atMs, volumeCreatedAtMs }: Pick<VolumeBackup, 'atMs' | 'volumeCreatedAtMs'>,
): string | undefined {
  if (volumeCreatedAtMs === createdAtMs) return undefined;
  // A service that lost its data starts on a new volume. Moves, imports and restores bring their data with them.
  if (createdAtMs > atMs && moveId === undefined)
    return `volume ${name} was created after its latest backup, so it may lack the data. Restore it with "enxame volume restore ${name}", or accept the new data with "enxame volume backup ${name}"`;
  if (createdAtMs <= atMs && volumeCreatedAtMs !== undefined)
    return `the latest backup of volume ${name} was made from another copy of it. If another cluster uses this target, give it its own. Then continue from this copy with "enxame volume backup ${name}"`;
  return undefined;
}

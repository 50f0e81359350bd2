import { EnxameError } from '#libs/model';
import type { LocalVolume } from '#libs/runtime';

/**
 * Throws if the volume is the old copy of a moved volume, unless the move predates version 0.6.0 (see `isClosed`).
 * Read-only use is rejected too, or a backup script would keep saving the stale data.
 */
export function refuseOldCopy(volume: LocalVolume | undefined): void {
  if (volume?.notes?.movedTo === undefined || !volume.notes.isClosed) return;
  const { name, notes } = volume;
  throw new EnxameError(
    'conflict',
    `volume ${name} was moved to ${notes.movedTo}, and this node has only the old copy. Remove that with "docker volume rm ${name}", or choose a copy with "enxame volume use ${name} --on NODE"`,
  );
}

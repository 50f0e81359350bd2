import { EnxameError } from '#libs/model';
import type { LocalVolume, VolumeStore } from '#libs/runtime';

/**
 * Throws if the volume is the old copy of a moved volume, and the move has closed it (see `isClosed`).
 * Read-only use is rejected too, or a backup script would keep saving the stale data.
 */
export function refuseOldCopy(volume: LocalVolume | undefined): void {
  if (volume?.notes?.movedTo === undefined || !volume.notes.isClosed) return;
  const { name, notes } = volume;
  throw new EnxameError(
    'conflict',
    `volume ${name} was moved to ${notes.movedTo}, and this node has only the old copy. Use the volume on that node. Once you need nothing from ${volume.source}, remove the copy with "docker volume rm ${name}". To choose a copy, run "enxame volume use ${name} --on NODE"`,
  );
}

/**
 * Throws if the volume has moved away, so that a script on this node does not get a new, empty one. `source` is a
 * volume's name or a host path.
 */
export function refuseDeparted(volumes: Pick<VolumeStore, 'hasLeft'>, source: string): void {
  const name = /^\/var\/lib\/docker\/volumes\/([^/]+)/.exec(source)?.[1] ?? source;
  if (volumes.hasLeft(name))
    throw new EnxameError(
      'conflict',
      `volume ${name} has left this node. "enxame volume ls" shows its home. For a new, empty one, run "docker volume create ${name}"`,
    );
}

/**
 * Refuses to create a volume with the name of a kept copy, because the user would mistake it for the data set aside.
 */
export function refuseNewKeptCopy(name: string): void {
  if (/-(diverged|replaced|standby)-(\d{14}|\d{17})$/.test(name))
    throw new EnxameError(
      'conflict',
      `volume ${name} is not on this node. "enxame volume ls" shows its node. For a service, run "enxame volume use ${name} --on NODE". For a new, empty one, run "docker volume create ${name}"`,
    );
}

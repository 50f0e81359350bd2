/** Chooses the volume under which a service's dumps are stored. Pure. */
import { settingsOf, type ClusterView, type ServiceSpec } from '#libs/model';
import { fixedVolumesOf } from '../task-data.js';
import { backupRecords, latestOf } from './backup-records.js';
import { servicesMounting } from './volume-users.js';

/**
 * `volumes` are those of one replica. A volume that has the dumps of an older service is used only if there is no
 * other, because a restore brings back one dump for each volume.
 */
export function dumpVolumeOf(
  view: ClusterView,
  spec: Readonly<ServiceSpec>,
  volumes: readonly string[],
): string | undefined {
  const sinceMs = view.serviceByName(spec.Name)?.createdAtMs ?? Infinity;
  const isTaken = (volume: string): boolean =>
    servicesMounting(view, volume).some(({ spec: other, createdAtMs }) => {
      const { schedule, command } = settingsOf(other).backup;
      if (createdAtMs >= sinceMs || schedule === undefined || command === undefined) return false;
      return preferredFirst(view, other, [...fixedVolumesOf(other.TaskTemplate).keys()])[0] === volume;
    });
  const candidates = preferredFirst(view, spec, volumes);
  return candidates.find((volume) => !isTaken(volume)) ?? candidates[0];
}

/**
 * Returns the writable volumes, or all if there is none, beginning with the one that has the latest dump. The order of
 * the mounts alone is not enough, because the docker CLI sorts them when it adds one.
 */
function preferredFirst(
  view: ClusterView,
  spec: Readonly<ServiceSpec>,
  volumes: readonly string[],
): string[] {
  const dumpedAtMs = (volume: string): number => {
    const record = backupRecords.rows(view).get(volume);
    const latest = latestOf(record) ?? record?.baseline ?? record?.doubt?.good;
    return latest?.kind === 'command' ? latest.atMs : 0;
  };
  const writable = volumes.filter((volume) => fixedVolumesOf(spec.TaskTemplate).get(volume) !== false);
  return (writable.length > 0 ? writable : volumes).toSorted((a, b) => dumpedAtMs(b) - dumpedAtMs(a));
}

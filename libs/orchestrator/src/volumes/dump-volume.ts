/** Chooses the volume under which a service's dumps are stored. Pure. */
import { settingsOf, type ClusterView, type ServiceSpec, type VolumeBackup } from '#libs/model';
import { fixedVolumesOf } from '../task-data.js';
import { backupRecords, latestOf } from './backup-records.js';
import { servicesMounting } from './volume-users.js';

/**
 * `volumes` are those of one replica. A volume that another service backs up is used only if there is no other, because
 * a restore brings back one backup for each volume, and one service's success would hide the other's failure. Between
 * two services with dumps, the older one chooses first. `coming` is a spec that is about to be stored.
 */
export function dumpVolumeOf(
  view: ClusterView,
  spec: Readonly<ServiceSpec>,
  volumes: readonly string[],
  coming: Readonly<ServiceSpec> = spec,
): string | undefined {
  const sinceMs = view.serviceByName(spec.Name)?.createdAtMs ?? Infinity;
  const usersOf = (volume: string) =>
    servicesMounting(view, volume).filter((each) => each.spec.Name !== coming.Name);
  const isCopied = (volume: string): boolean =>
    usersOf(volume).some((each) => scheduledKindOf(each.spec) === 'files') ||
    (scheduledKindOf(coming) === 'files' && fixedVolumesOf(coming.TaskTemplate).has(volume));
  const ranked = (owner: Readonly<ServiceSpec>, names: readonly string[]): string[] =>
    preferredFirst(view, owner, names).sort((a, b) => Number(isCopied(a)) - Number(isCopied(b)));
  const isTaken = (volume: string): boolean =>
    usersOf(volume).some(
      ({ spec: other, createdAtMs }) =>
        createdAtMs < sinceMs &&
        scheduledKindOf(other) === 'command' &&
        ranked(other, [...fixedVolumesOf(other.TaskTemplate).keys()])[0] === volume,
    );
  const candidates = ranked(spec, volumes);
  return candidates.find((volume) => !isTaken(volume)) ?? candidates[0];
}

/** The services that mount the volume and make scheduled dumps, each with the volume that gets them. */
export function dumpersOf(
  view: ClusterView,
  volume: string,
): { service: string; holder: string | undefined }[] {
  return servicesMounting(view, volume)
    .filter(({ spec }) => scheduledKindOf(spec) === 'command')
    .map(({ spec }) => ({
      service: spec.Name,
      holder: dumpVolumeOf(view, spec, [...fixedVolumesOf(spec.TaskTemplate).keys()]),
    }));
}

export const hasScheduledFiles = (view: ClusterView, volume: string): boolean =>
  servicesMounting(view, volume).some(({ spec }) => scheduledKindOf(spec) === 'files');

/**
 * The services that mount the volume and store their dumps under another one. The volume may have such a database's
 * files. Files with scheduled backups are another service's.
 */
export function dumpersElsewhere(view: ClusterView, volume: string): ReturnType<typeof dumpersOf> {
  return hasScheduledFiles(view, volume)
    ? []
    : dumpersOf(view, volume).filter(({ holder = volume }) => holder !== volume);
}

/** Returns a service whose dump is later than this backup of the volume's files, and would not load over them. */
export function laterDumperOf(
  view: ClusterView,
  volume: string,
  backup: Pick<VolumeBackup, 'kind' | 'atMs'>,
): string | undefined {
  if (backup.kind !== 'files') return undefined;
  return dumpersElsewhere(view, volume).find(({ holder }) => {
    const dump = latestOf(backupRecords.rows(view).get(holder!));
    return dump?.kind === 'command' && dump.atMs > backup.atMs;
  })?.service;
}

export const olderFilesWarning = (volume: string, dumper: string): string =>
  `the backup of ${volume} is older than the dump of service ${dumper}. Restore it only if the dump does not contain its files, because a dump does not load over a database's old files`;

/** The kind of backup that the service's schedule makes, if it has one. */
export function scheduledKindOf(spec: Readonly<ServiceSpec>): VolumeBackup['kind'] | undefined {
  const { schedule, command } = settingsOf(spec).backup;
  if (schedule === undefined) return undefined;
  return command === undefined ? 'files' : 'command';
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

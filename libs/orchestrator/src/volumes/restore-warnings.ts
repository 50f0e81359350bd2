/** Compares a backup with the services that would run on it, for the restore of a volume or of a whole cluster. Pure. */
import { isCommandRun, stackLabel, type ClusterView, type VolumeBackup } from '#libs/model';
import { servicesMounting } from './volume-users.js';

/** Returns warnings about why this backup may not be what the user wants to restore. */
export function restoreWarnings(view: ClusterView, volume: string, backup: VolumeBackup): string[] {
  const services = servicesMounting(view, volume).filter(({ spec }) => !isCommandRun(spec));
  const writer = services.find(({ spec }) => spec.Name === backup.service);
  // Backups of format 7 name one service's image for all volumes of a set, also for those of other services.
  const isOfOther =
    !writer &&
    backup.set?.volumes.some((name) =>
      servicesMounting(view, name).some(({ spec }) => spec.Name === backup.service),
    );
  const made = isOfOther ? undefined : backup.image?.reference;
  const others = (writer ? [writer] : services).flatMap(({ spec }) => {
    const image = spec.TaskTemplate.ContainerSpec?.Image ?? '';
    if (made === undefined || isSameImage(made, image)) return [];
    const fix =
      spec.Labels?.[stackLabel] === undefined
        ? `docker service update --image ${made} ${spec.Name}`
        : `set "image: ${made}" in the Compose file, and deploy again`;
    return `the backup of ${volume} was made by image ${made}, but service ${spec.Name} now runs ${image}. If that cannot read the files, go back to the image: ${fix}`;
  });
  if (backup.excluded !== undefined)
    others.push(
      `this backup of ${volume} leaves out ${backup.excluded.join(', ')}, so the restored volume will not have that`,
    );
  return others;
}

/** Compares the digests if both names have one, and otherwise the names. */
function isSameImage(a: string, b: string): boolean {
  const [first, second] = [a, b].map((image) => image.replace(/^[^@]*/, withTag).split('@'));
  const part = first![1] && second![1] ? 1 : 0;
  return first![part] === second![part];
}

const withTag = (name: string): string =>
  name.replace(/^docker\.io\/(library\/)?/, '') + (/:[^/]+$/.test(name) ? '' : ':latest');

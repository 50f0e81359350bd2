/** The node's last check of a task's pinned volumes. The leader's records may be out of date: after a restore, or with a replaced disk. */
import type { GuardedVolume, VolumeFault } from '#libs/model';
import { reachesAny, type ContainerRuntime, type VolumeStore } from '#libs/runtime';
import { readdir } from 'node:fs/promises';
import { lacksItsData } from '../engine/volumes/host-volumes.js';

export interface GuardDependencies {
  volumes: Pick<VolumeStore, 'get' | 'noticeLateDisk' | 'whyNoDisk'>;
  runtime: Pick<ContainerRuntime, 'list'>;
}

/** `earlier` is the result of the previous check for this task. */
export async function findVolumeFault(
  { volumes, runtime }: GuardDependencies,
  guarded: readonly GuardedVolume[],
  earlier: VolumeFault | undefined,
): Promise<VolumeFault | undefined> {
  if (guarded.length > 0) await volumes.noticeLateDisk();
  for (const { name, mustExist } of guarded) {
    const volume = volumes.get(name);
    const movedTo = volume?.notes?.movedTo;
    if (movedTo !== undefined) return { volume: name, movedTo };
    if (!mustExist) continue;
    if (volume === undefined || (await lacksItsData(volume))) return { volume: name };
    // While the volumes' disk is missing, distrust a volume without records, because a stray command may have created
    // it under that name.
    const isKnown =
      volume.moveId ?? volume.notes?.images ?? volume.notes?.isChosen ?? volume.driver ?? volume.options;
    if (!isKnown && (await volumes.whyNoDisk()) !== undefined) return { volume: name };
    const hasReappeared = earlier?.volume === name && earlier.movedTo === undefined;
    if (!hasReappeared || (volume.driver ?? volume.options) !== undefined) continue;
    // Keep waiting while a user may be copying the data back, so that the task does not start on a partial copy.
    const isBeingFilled = runtime
      .list()
      .some(
        ({ phase, config }) =>
          phase !== 'exited' && !('com.docker.swarm.task.id' in config.labels) && reachesAny(config, [name]),
      );
    if (isBeingFilled || (!volume.notes?.isChosen && (await readdir(volume.source)).length === 0))
      return earlier;
  }
  return undefined;
}

export function describeFault({ volume, movedTo }: VolumeFault, hostname: string): string {
  return movedTo === undefined
    ? `waiting for volume ${volume}, whose data is missing on ${hostname}. Restore it with "enxame volume restore ${volume}", or start without it: enxame volume forget ${volume}`
    : `waiting for volume ${volume}, which was moved to ${movedTo}: ${hostname} has only the old copy. Use the moved data: enxame volume use ${volume} --on ${movedTo}`;
}

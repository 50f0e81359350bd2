/** Tests whether a standby's node can mount the task's other volumes, those that have driver options. */
import { describeError } from '#libs/model';
import { mountedPaths, probeMount, sameOrConflict, volumeSource, type VolumeStore } from '#libs/runtime';

export interface WantedVolume {
  name: string;
  /** Empty for a volume that was created beforehand. */
  options: Record<string, string>;
}

/** Only these types are test-mounted. A disk is not, because the volume's home node may have it mounted too. */
const withoutDisk = /^(nfs|cifs|smb|ceph|9p|virtiofs|overlay)/;
const trustMs = 600_000;

export function mountCheck(
  volumes: Pick<VolumeStore, 'get'>,
): (wanted: WantedVolume, isDemanded: boolean) => Promise<string | undefined> {
  const mountedAtMs = new Map<string, number>();
  return async ({ name, options }, isDemanded) => {
    const volume = volumes.get(name) ?? {
      name,
      options,
      source: '',
      labels: {},
      createdAtMs: 0,
      anonymous: false,
    };
    if (volume.driver !== undefined) return undefined;
    try {
      const { source, filesystem } = volumeSource(sameOrConflict(volume, options, ''));
      if (!filesystem || !withoutDisk.test(filesystem.type) || (source && (await mountedPaths()).has(source)))
        return undefined;
      const key = JSON.stringify(filesystem);
      if (!isDemanded && performance.now() - (mountedAtMs.get(key) ?? -Infinity) < trustMs) return undefined;
      mountedAtMs.delete(key);
      await probeMount(filesystem);
      mountedAtMs.set(key, performance.now());
      return undefined;
    } catch (error) {
      return `it cannot mount volume ${name}: ${describeError(error)}`;
    }
  };
}

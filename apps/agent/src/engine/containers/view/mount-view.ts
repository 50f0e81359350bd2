/** `Mounts` of `docker ps` and `docker inspect`. */
import type { ContainerConfig, ContainerMount } from '#libs/runtime';

/** Mounts of `--tmpfs` are shown only in HostConfig. */
export function presentMounts(config: ContainerConfig): Record<string, unknown>[] {
  const host = (config.inspect?.hostConfig ?? {}) as { Tmpfs?: Record<string, string> };
  return config.mounts
    .filter((mount) => mount.type !== 'tmpfs' || host.Tmpfs?.[mount.target] === undefined)
    .map(presentMount);
}

function presentMount(mount: ContainerMount): Record<string, unknown> {
  const place = { Destination: mount.target, RW: !mount.readOnly };
  switch (mount.type) {
    case 'bind':
      return {
        Type: 'bind',
        Source: mount.shown ?? mount.source,
        ...place,
        Mode: mount.mode ?? '',
        Propagation: mount.propagation ?? 'rprivate',
      };
    case 'volume':
      return {
        Type: 'volume',
        Name: mount.name,
        Source: mount.source,
        ...place,
        Driver: mount.driver ?? 'local',
        Mode: mount.mode ?? 'z',
        Propagation: '',
      };
    case 'image':
      return {
        Type: 'image',
        Name: mount.reference,
        // An image mount has no single source directory. `Name` identifies the image.
        Source: '',
        ...place,
        Mode: '',
        Propagation: '',
      };
    case 'tmpfs':
      return { Type: 'tmpfs', Source: '', ...place, Mode: '', Propagation: '' };
  }
}

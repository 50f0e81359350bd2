/** The data that a container can change and that outlives it. */
import type { ContainerState } from '#libs/runtime';

/** Returns the writable mounts: host paths other than `.sock` files, and `volume NAME` for volumes. */
export function writablePathsOf(container: ContainerState | undefined): string[] {
  return (container?.config.mounts ?? []).flatMap((mount) =>
    (mount.type === 'bind' || mount.type === 'volume') && !mount.readOnly && !mount.source.endsWith('.sock')
      ? [mount.type === 'volume' ? `volume ${mount.name}` : mount.source]
      : [],
  );
}

/** Volumes whose files come from a plugin, a mounted file system, or a directory that the volume's options name. */
export function sharedVolumesOf({ config }: Pick<ContainerState, 'config'>): string[] {
  return config.mounts.flatMap((mount) => {
    if (mount.type !== 'volume') return [];
    const isOwn =
      (mount.driver ?? mount.filesystem) === undefined && mount.source.endsWith(`/${mount.name}/_data`);
    return isOwn ? [] : [mount.name];
  });
}

/** The data that a container can change and that outlives it. */
import type { ContainerState } from '#libs/runtime';

/** Host paths, and `volume NAME` for volumes. */
export function writablePathsOf(container: ContainerState | undefined): string[] {
  return (container?.config.mounts ?? []).flatMap((mount) =>
    (mount.type === 'bind' || mount.type === 'volume') && !mount.readOnly && !mount.source.endsWith('.sock')
      ? [mount.type === 'volume' ? `volume ${mount.name}` : mount.source]
      : [],
  );
}

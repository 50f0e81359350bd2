/** What a task's status says about its container. */
import type { TaskStatus } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { isOnHost } from '../engine/volumes/host-volumes.js';
import type { TaskDependencies } from './dependencies.js';
import { unpinnedImageOf } from './task-image.js';
import { sharedVolumesOf } from './writable-data.js';

export function exposedPortsOf({ config }: ContainerState): number[] {
  const shown = config.inspect?.config as { ExposedPorts?: object } | undefined;
  return Object.keys(shown?.ExposedPorts ?? {}).flatMap((port) => Number(port.replace('/tcp', '')) || []);
}

export function containerStatusOf(
  { volumes, images }: TaskDependencies,
  container: ContainerState,
): NonNullable<TaskStatus['container']> {
  const image = unpinnedImageOf(images, container.config.image);
  const sharedVolumes = sharedVolumesOf(container);
  const hostVolumes = container.config.mounts.flatMap((mount) =>
    mount.type === 'volume' && sharedVolumes.includes(mount.name) && isOnHost(mount) ? mount.name : [],
  );
  const exposedPorts = exposedPortsOf(container);
  return {
    id: container.config.id,
    pid: container.pid,
    ...(exposedPorts.length > 0 ? { exposedPorts } : {}),
    ...(sharedVolumes.length > 0 ? { sharedVolumes } : {}),
    ...(hostVolumes.length > 0 ? { hostVolumes } : {}),
    ...volumes.anonymousStatusOf(container),
    ...(image && { image }),
    ...(container.exit ? { exitCode: container.exit.exitCode } : {}),
    ...(container.exit?.oomKilled ? { oomKilled: true } : {}),
  };
}

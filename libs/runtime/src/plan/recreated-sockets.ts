/**
 * Mounts of sockets that their server recreates at each start, as the node's own API does. A container that bound the
 * file itself would be left with a dead socket. So it binds the directory, and gets a symlink at the requested path.
 */
import { basename, dirname } from 'node:path';
import type { LaunchOperation } from '../launcher/launch-plan.js';
import type { ContainerConfig, ContainerMount } from '../contract.js';

type Bind = Extract<ContainerMount, { type: 'bind' }>;

/** Inside the container. */
const folder = '/run/engine';

/**
 * Returns the mount if it should become a symlink. Returns undefined if the link would be written into another mount's
 * files, or if the container uses an external runtime, which creates no links.
 */
export function linkedSocket(mount: ContainerMount, config: ContainerConfig): Bind | undefined {
  if (mount.type !== 'bind' || mount.isRemade !== true || config.runtime !== undefined) return undefined;
  const isCovered = config.mounts.some(
    ({ type, target }) => type !== 'tmpfs' && mount.target.startsWith(`${target.replace(/\/+$/, '')}/`),
  );
  return isCovered ? undefined : mount;
}

export function planLinkedSocket({ source, target }: Bind): LaunchOperation[] {
  return [
    {
      kind: 'bind',
      source: dirname(source),
      target: folder,
      recursive: false,
      flags: ['read-only'],
      propagation: 'private',
    },
    { kind: 'symlink', path: target, target: `${folder}/${basename(source)}` },
  ];
}

/**
 * Validates a service's mounts as far as SwarmKit's managers do. The node that creates the container checks the rest,
 * and rejects the task with a reason if a mount is not possible.
 */
import { EnxameError, invalidArgument, type Mount } from '#libs/model';
import { posix } from 'node:path';

export function checkMounts(mounts: readonly Mount[]): void {
  const targets = new Set<string>();
  for (const [index, { Target, Type }] of mounts.entries()) {
    const at = `TaskTemplate.ContainerSpec.Mounts[${index}]`;
    const target = posix.normalize(`${Target}/`);
    if (targets.has(target)) {
      throw invalidArgument(`invalid ${at}.Target: duplicate mount point: ${Target}`);
    }
    targets.add(target);
    if (Type === 'cluster' || Type === 'npipe')
      throw new EnxameError(
        'not-implemented',
        `${at}.Type: mounts of type "${Type}" are not implemented yet`,
      );
  }
}

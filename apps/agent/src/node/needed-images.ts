/** Which images a prune must keep although no container uses them. */
import type { Image } from '#libs/images';
import { EnxameError } from '#libs/model';
import type { ClusterAccess } from './cluster-access.js';

export interface NeededImagesDependencies {
  cluster: Pick<ClusterAccess, 'builtImages' | 'neededImages'>;
}

/**
 * Returns a test for whether an image is needed, or undefined while no leader answers. A cron job, a sleeping service
 * and a rollback need an image without having a container.
 */
export async function neededAmong(
  { cluster }: NeededImagesDependencies,
  candidates: readonly Image[],
): Promise<((image: Image) => boolean) | undefined> {
  const needed = await cluster.neededImages(candidates);
  return needed && ((image) => cluster.builtImages?.isNeeded(image) === true || needed.has(image.id));
}

/**
 * The error of a prune without a leader. It has to fail, because Docker's prune response has no field for a warning.
 */
export const noLeaderError = (what: string): EnxameError =>
  new EnxameError(
    'unavailable',
    `cannot prune ${what}: no leader answers which of them services need. Try again later, or use "docker image rm"`,
  );

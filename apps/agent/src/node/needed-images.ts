/** Which images a prune must keep although no container uses them. */
import type { Image, ImageStore } from '#libs/images';
import type { ClusterAccess } from './cluster-access.js';

export interface NeededImagesDependencies {
  images: Pick<ImageStore, 'resolve'>;
  cluster: Pick<ClusterAccess, 'builtImages' | 'neededImages'>;
}

/**
 * Returns a test for whether an image is needed. A cron job, a sleeping service and a rollback need an image without
 * having a container. While no leader can say which images those are, only images that can be pulled again count as
 * unneeded.
 */
export async function neededAmong(
  { images, cluster }: NeededImagesDependencies,
  candidates: readonly Image[],
): Promise<(image: Image) => boolean> {
  const needed = await cluster.neededImages(candidates);
  const isInRegistry = ({ repoDigests }: Image): boolean =>
    repoDigests.some((name) => images.resolve(name)?.origin === 'registry');
  return (image) =>
    cluster.builtImages?.isNeeded(image) === true ||
    (needed === undefined ? !isInRegistry(image) : needed.has(image.id));
}

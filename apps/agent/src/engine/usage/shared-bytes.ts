/** Computes how much of an image other images use too. Clients derive the reclaimable space from it. */
import type { Image } from '#libs/images';

/** The unnamed steps that an image was built from do not count as other images, or all of it would be shared. */
export function sharedBytesAmong(images: readonly Image[]): (image: Image) => number {
  const parents = new Set(images.map(({ parent }) => parent));
  const isIntermediate = ({ id, tags, repoDigests }: Image): boolean =>
    parents.has(id) && tags.length + repoDigests.length === 0;
  const owners = new Map<string, number>();
  for (const image of images.filter((each) => !isIntermediate(each))) {
    for (const { diffId } of image.layers) owners.set(diffId, (owners.get(diffId) ?? 0) + 1);
  }
  return (image) => {
    const own = isIntermediate(image) ? 0 : 1;
    const shared = image.layers.filter(({ diffId }) => (owners.get(diffId) ?? 0) > own);
    return shared.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  };
}

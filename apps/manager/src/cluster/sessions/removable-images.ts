/** Decides which of a node's unused images it may remove to free disk space. Pure. */
import type { ClusterView, NodeId } from '#libs/model';
import type { session } from '#libs/rpc';
import { comparableReference, type ImageLocations } from './image-locations.js';
import { neededTemplates, type Reach } from './needed-templates.js';

export function removableImages(
  view: ClusterView,
  locations: Pick<ImageLocations, 'allHolders'>,
  asker: NodeId,
  images: readonly session.UnusedImage[],
): string[] {
  const isNeeded = neededBy(view, 'next', images);
  // A node may remove its copy only if a registry or a node earlier in this order has one. Without a registry, the
  // first holder therefore keeps its copy, even if all nodes clean up at once. Managers come first, because users build
  // images there.
  const placeOf = (id: NodeId): string => `${view.nodes.get(id)?.manager === undefined ? 1 : 0}${id}`;
  const hasOtherCopy = (id: string): boolean =>
    [...locations.allHolders(id)].some((holder) => placeOf(holder) < placeOf(asker));
  return images
    .filter((image) => !isNeeded(image))
    .filter(({ id, isInRegistry }) => isInRegistry || hasOtherCopy(id))
    .map(({ id }) => id);
}

/** Returns the images that nothing in any history refers to. If `enxame deploy` built one, even its last copy may go. */
export function oldBuilds(view: ClusterView, images: readonly session.UnusedImage[]): string[] {
  const isNeeded = neededBy(view, 'all', images);
  return images.filter((image) => !isNeeded(image)).map(({ id }) => id);
}

/** Reads the histories only if there are `images` to ask about. */
function neededBy(
  view: ClusterView,
  reach: Reach,
  images: readonly session.UnusedImage[],
): (image: session.UnusedImage) => boolean {
  const needed = new Set<string>();
  for (const { template } of images.length > 0 ? neededTemplates(view, reach) : []) {
    const { Image = '', Mounts = [] } = template.ContainerSpec ?? {};
    needed.add(comparableReference(Image));
    for (const { Type, Source = '' } of Mounts) if (Type === 'image') needed.add(comparableReference(Source));
  }
  // A service can also name its image by the beginning of its ID.
  const idStarts = [...needed].flatMap(
    (name) => /^(?:sha256:)?([0-9a-f]{4,64})(?::latest)?$/.exec(name)?.[1] ?? [],
  );
  return ({ id, references }) =>
    [id, ...references].some((name) => needed.has(comparableReference(name))) ||
    idStarts.some((start) => id.startsWith(`sha256:${start}`));
}

/** `docker rmi`: removes an image's names, and then the image and its unnamed parents. */
import { EnxameError, type ImageId } from '#libs/model';
import type { Image, ImageEvent, ImageUse } from '../contract.js';
import type { ImageStorage } from './finish-image.js';
import type { Garbage } from './garbage.js';
import { planRemoval, type RemovalPlan } from './removal.js';

export type RemovedLine = { Untagged: string } | { Deleted: string };

export interface RemovalOptions {
  force: boolean;
  keepParents?: boolean;
  inUse(id: ImageId): ImageUse | undefined;
}

export interface ImageRemover {
  storage: ImageStorage;
  garbage: Garbage;
  emit(type: ImageEvent['type'], id: string, name: string): void;
}

export async function removeImage(
  remover: ImageRemover,
  text: string,
  options: RemovalOptions,
): Promise<RemovedLine[]> {
  const { catalog } = remover.storage;
  const image = catalog.find(text);
  if (image === undefined) throw new EnxameError('not-found', `No such image: ${text}`);
  const plan = planRemoval(text, image, {
    force: options.force,
    use: options.inUse(image.id),
    hasChildren: catalog.childrenOf(image.id).length > 0,
  });
  const told = namesToTell(plan.untag, (name) => catalog.nameOf(name)?.origin === 'local');
  await catalog.changeNames(({ tags, digests }) => {
    for (const { canonical } of plan.untag) {
      delete tags[canonical];
      delete digests[canonical];
    }
  });
  const lines: RemovedLine[] = told.map((name) => ({ Untagged: name }));
  for (const name of told) remover.emit('untag', image.id, name);
  if (!plan.deleteImage) return lines;
  let next: Image | undefined = image;
  while (next !== undefined) {
    const gone: RemovedLine[] | undefined = await dropImage(remover, next);
    if (gone === undefined) break;
    lines.push(...gone);
    const parent: ImageId | undefined = options.keepParents === true ? undefined : next.parent;
    const isFree: boolean =
      parent !== undefined &&
      !catalog.hasName(parent) &&
      catalog.childrenOf(parent).length === 0 &&
      options.inUse(parent) === undefined;
    next = isFree && parent !== undefined ? catalog.get(parent) : undefined;
  }
  return lines;
}

/**
 * Returns the names to report as untagged. Like Docker, omits digest names that did not come from a registry, unless no
 * other name is removed.
 */
function namesToTell(untag: RemovalPlan['untag'], isLocal: (name: string) => boolean): string[] {
  const names = untag.map(({ familiar }) => familiar);
  const others = names.filter((name) => !name.includes('@') || !isLocal(name));
  return others.length > 0 ? others : names;
}

/** Returns undefined, and keeps the image, if it has been named meanwhile. */
async function dropImage(
  { storage, garbage, emit }: ImageRemover,
  image: Image,
): Promise<RemovedLine[] | undefined> {
  const freed = await storage.catalog.drop(image.id);
  if (freed === undefined) return undefined;
  const gone = await garbage.collect(freed);
  emit('delete', image.id, image.id);
  const layers = image.layers.map(({ diffId }) => diffId).filter((diffId) => gone.has(diffId));
  return [image.id, ...layers].map((digest) => ({ Deleted: digest }));
}

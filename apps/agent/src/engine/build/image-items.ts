/** Selects the files of `--from`, from an earlier stage or any image. */
import {
  hasWildcard,
  itemOf,
  MissingSource,
  selectItems,
  type CopyItem,
  type CopyTarget,
  type ImageWork,
  type SourceTree,
} from '#libs/images';
import type { EnxameError, ImageId } from '#libs/model';
import { posix } from 'node:path';
import type { BuildDependencies } from './dependencies.js';

/** Files that are copied from an image keep their owner. */
const itsOwn = { keepsOwner: true };

export interface ImageItemsUse {
  work: ImageWork;
  imageFrom(name: string): Promise<ImageId | undefined>;
  /** The instruction, for errors about missing files. */
  verb: string;
}

export async function itemsOfImage(
  deps: Pick<BuildDependencies, 'images'>,
  { work, imageFrom, verb }: ImageItemsUse,
  from: string,
  path: string,
): Promise<CopyItem[]> {
  const image = await imageFrom(from);
  const missing = (): EnxameError => new MissingSource(verb, path, '');
  // An empty stage has no layers, but still has a root directory.
  const layers = image === undefined ? [] : await deps.images.rootLayers(image);
  if (!hasWildcard(path)) {
    const target = await work.lookUp(layers, path);
    const found = target.existing.find((each) => each.path === target.path);
    if (target.path !== '' && found === undefined) throw missing();
    const tree = await work.imageTree(layers, path);
    if (target.path === '' || found?.type === 'folder') return [itemOf(tree, '', tree.get(''), itsOwn)];
    const [entry] = tree.children('');
    return [{ ...itemOf(tree, '', entry, itsOwn), name: posix.basename(path) }];
  }
  // The components before the first wildcard name a single directory of the image.
  const parts = path.split('/').filter((part) => part !== '');
  const fixed = parts.slice(0, parts.findIndex(hasWildcard));
  const folder = await work.lookUp(layers, `/${fixed.join('/')}`);
  if (!isFolder(folder)) return [];
  const tree = await work.imageTree(layers, `/${fixed.join('/')}`);
  return selectItems(tree, verb, parts.slice(fixed.length).join('/'), itsOwn);
}

/**
 * Returns the files at a path, named relative to the image's root. Parent directories keep their attributes from the
 * image.
 */
export async function treeOfImage(
  deps: Pick<BuildDependencies, 'images'>,
  { work, imageFrom, verb }: ImageItemsUse,
  from: string,
  path: string,
): Promise<SourceTree> {
  const image = await imageFrom(from);
  const layers = image === undefined ? [] : await deps.images.rootLayers(image);
  const { existing } = await work.lookUp(layers, path);
  if (path !== '' && !existing.some((each) => each.path === path)) throw new MissingSource(verb, path, '');
  return work.imageTree(layers, path, existing);
}

function isFolder({ path, existing }: CopyTarget): boolean {
  return path === '' || existing.some((each) => each.path === path && each.type === 'folder');
}

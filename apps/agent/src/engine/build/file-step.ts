/** Files for COPY, ADD and `RUN --mount`: from the context, from earlier stages and from images. */
import { fixedPathOf, selectItems, selectWithParents, type CopyItem, type ImageWork } from '#libs/images';
import type { ImageId } from '#libs/model';
import type { BuildContext } from './build-client.js';
import type { StageState } from './build-state.js';
import type { BuildDependencies } from './dependencies.js';
import { itemsOfImage, treeOfImage } from './image-items.js';

export interface FileStep {
  state: StageState;
  escape: string;
  context: BuildContext;
  work: ImageWork;
  /** Resolves the image that `--from` or `from=` names. */
  imageFrom(name: string): Promise<ImageId | undefined>;
  /** Returns the client directory with this name, if any. Only the needed files are fetched from it. */
  folderFrom(name: string): Promise<BuildContext | undefined>;
  signal: AbortSignal;
}

export interface FilesWanted {
  /** The instruction, for errors about missing files. */
  verb: string;
  /** Undefined means the build context. */
  from: string | undefined;
  path: string;
}

export async function filesOf(
  deps: BuildDependencies,
  step: FileStep,
  { verb, from, path }: FilesWanted,
): Promise<CopyItem[]> {
  if (from === undefined) return selectItems(await step.context.holding(path), verb, path);
  const folder = await step.folderFrom(from);
  if (folder !== undefined) return selectItems(await folder.holding(path), verb, path, { keepsOwner: true });
  return itemsOfImage(deps, { ...step, verb }, from, path);
}

/** Like `filesOf`, but includes the parent directories. */
export async function filesWithParents(
  deps: BuildDependencies,
  step: FileStep,
  { verb, from, path }: FilesWanted,
): Promise<CopyItem[]> {
  const fixed = fixedPathOf(path);
  const folder = from === undefined ? step.context : await step.folderFrom(from);
  const tree =
    folder !== undefined || from === undefined
      ? await (folder ?? step.context).holding(fixed)
      : await treeOfImage(deps, { ...step, verb }, from, fixed);
  return selectWithParents(tree, verb, path, { keepsOwner: from !== undefined });
}

/** Measures and removes directory trees that a container has written, however long their paths are. */
import { defaultUnpackProgram, removeTree, TreeMirror, type TreeSize } from '#libs/images';
import { existsSync } from 'node:fs';

export function measureTree(
  directory: string,
  signal?: AbortSignal,
  exclude?: readonly string[],
): Promise<TreeSize> {
  return TreeMirror.measure(directory, signal, exclude);
}

export async function removeVolumeTree(directory: string): Promise<void> {
  if (existsSync(directory)) await removeTree(defaultUnpackProgram(), directory);
}

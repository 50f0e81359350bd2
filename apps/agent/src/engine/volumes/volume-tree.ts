/** Removes directory trees that a container has written, however long their paths are. */
import { defaultUnpackProgram, removeTree } from '#libs/images';
import { existsSync } from 'node:fs';

export async function removeVolumeTree(directory: string): Promise<void> {
  if (existsSync(directory)) await removeTree(defaultUnpackProgram(), directory);
}

/**
 * A node that leaves its cluster keeps its standbys, like its volumes: it may join again, and one of them may be the only
 * copy. Only a prune on a node without a cluster removes them.
 */
import type { VolumeStore } from '#libs/runtime';
import { randomUUID } from 'node:crypto';
import { existsSync, renameSync } from 'node:fs';
import { measureTree, removeVolumeTree } from './volume-tree.js';

/** Returns the number of bytes freed. */
export async function removeAllStandbys(volumes: Pick<VolumeStore, 'scratchOf'>): Promise<number> {
  const folder = volumes.scratchOf('standbys');
  if (!existsSync(folder)) return 0;
  // A copy that is partly removed must not count as complete. The next start removes what a crash leaves of it.
  const leaving = `${folder}-${randomUUID()}`;
  renameSync(folder, leaving);
  const { bytes } = await measureTree(leaving);
  await removeVolumeTree(leaving);
  return bytes;
}

/** Prunes the build cache: cache mounts, and steps that no tagged image is built on. */
import type { Image } from '#libs/images';
import { EnxameError } from '#libs/model';
import { neededAmong, noLeaderError, type NeededImagesDependencies } from '../../node/needed-images.js';
import type { BuildDependencies } from './dependencies.js';
import type { CacheRecord, PruneChoice } from './prune-choice.js';
import { planPrune, type BuildCache } from './prune-plan.js';

export type PruneDependencies = Pick<BuildDependencies, 'images' | 'inUse' | 'caches'> &
  NeededImagesDependencies;

/** While no leader answers, every step counts as in use. */
export async function readBuildCache({
  images,
  inUse,
  caches,
  cluster,
}: PruneDependencies): Promise<BuildCache & { lacksLeader: boolean }> {
  const all = images.list();
  // Ask the leader about untagged images, because a rollback may still need one whose tag a rebuild has moved.
  const untagged = all.filter(({ tags }) => tags.length === 0);
  const isNeeded = await neededAmong({ cluster }, untagged);
  return {
    images: all,
    isInUse: (image: Image) => inUse(image.id) !== undefined || (isNeeded?.(image) ?? true),
    lacksLeader: isNeeded === undefined,
    mounts: await caches.list(),
    ...(await caches.disk()),
  };
}

/**
 * Yields each removed record. Skips records that have come into use meanwhile. While no leader answers, it removes only
 * cache mounts, and then throws if it would otherwise have removed steps too.
 */
export async function* pruneBuildCache(
  deps: PruneDependencies,
  choice: PruneChoice,
): AsyncGenerator<CacheRecord> {
  const { images, inUse, caches } = deps;
  const cache = await readBuildCache(deps);
  for (const record of planPrune(cache, choice)) {
    if (record.type === 'exec.cachemount') {
      if (await caches.remove(record.id)) yield record;
      continue;
    }
    try {
      await images.remove(record.id, { force: false, keepParents: true, inUse });
    } catch (error) {
      if (error instanceof EnxameError) continue;
      throw error;
    }
    yield record;
  }
  if (!cache.lacksLeader) return;
  const withLeader = planPrune({ ...cache, isInUse: ({ id }) => inUse(id) !== undefined }, choice);
  if (withLeader.some(({ type }) => type !== 'exec.cachemount'))
    throw noLeaderError("the build cache's steps");
}

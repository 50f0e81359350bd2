/** The build cache as `docker system df` and `docker buildx du` show it: what a prune would free, and the cache mounts in use. */
import type { CacheRecord } from './prune-choice.js';
import { planPrune, recordOfMount } from './prune-plan.js';
import { readBuildCache, type PruneDependencies } from './prune.js';

export async function cacheUsage(
  deps: PruneDependencies,
): Promise<(CacheRecord & { createdAtMs: number })[]> {
  const cache = await readBuildCache(deps);
  const steps = planPrune({ ...cache, mounts: [] }, { accepts: () => true, keepBytes: () => 0 });
  return [
    ...steps.map((step) => ({ ...step, createdAtMs: step.lastUsedAtMs })),
    ...cache.mounts.map((mount) => ({ ...recordOfMount(mount), createdAtMs: mount.createdAtMs })),
  ];
}

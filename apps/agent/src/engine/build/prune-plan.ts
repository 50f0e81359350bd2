/** Plans which records of the build cache are removed, and in which order. */
import type { Image } from '#libs/images';
import type { KeptCache } from './cache-folders.js';
import type { CacheRecord, PruneChoice } from './prune-choice.js';

export interface BuildCache {
  images: readonly Image[];
  isInUse(image: Image): boolean;
  mounts: readonly KeptCache[];
  /** The free and total space of the disk that holds the cache. */
  freeBytes: number;
  diskBytes: number;
}

export function planPrune(cache: BuildCache, choice: PruneChoice): CacheRecord[] {
  let usedBytes = 0;
  for (const { sizeBytes } of removals(cache, () => true)) usedBytes += sizeBytes;
  const keepBytes = choice.keepBytes({ usedBytes, freeBytes: cache.freeBytes, diskBytes: cache.diskBytes });
  const plan: CacheRecord[] = [];
  for (const record of removals(cache, (each) => choice.accepts(each))) {
    if (keepBytes > 0 && usedBytes <= keepBytes) break;
    plan.push(record);
    usedBytes -= record.sizeBytes;
  }
  return plan;
}

/**
 * Yields removable records, least recently used first. A step becomes removable when no remaining image is built on it.
 * Its size is that of the unpacked layers and the blobs that no other image uses at that point.
 */
function* removals(
  { images, isInUse, mounts }: BuildCache,
  accepts: (record: CacheRecord) => boolean,
): Generator<CacheRecord> {
  const steps = new Map<string, Image>();
  const children = new Map<string, number>();
  const owners = new Map<string, number>();
  const count = (counts: Map<string, number>, key: string, change: 1 | -1): number => {
    const now = (counts.get(key) ?? 0) + change;
    counts.set(key, now);
    return now;
  };
  for (const image of images) {
    if (image.parent !== undefined) count(children, image.parent, 1);
    for (const { key } of storedParts(image)) count(owners, key, 1);
    if (isStep(image) && !isInUse(image)) steps.set(image.id, image);
  }
  const ready = [...steps.values()].filter(({ id }) => !children.has(id)).map(recordOfStep);
  ready.push(...mounts.filter(({ inUse }) => !inUse).map(recordOfMount));
  let next = takeOldest(ready, accepts);
  while (next !== undefined) {
    const image = steps.get(next.id);
    const freed = storedParts(image).filter(({ key }) => count(owners, key, -1) === 0);
    yield { ...next, sizeBytes: freed.reduce((sum, { sizeBytes }) => sum + sizeBytes, next.sizeBytes) };
    const parent = steps.get(next.parent);
    if (parent !== undefined && count(children, parent.id, -1) === 0) ready.push(recordOfStep(parent));
    next = takeOldest(ready, accepts);
  }
}

/** A layer is on disk twice: unpacked, and as a blob. Images can share the first without sharing the second. */
function storedParts(image: Image | undefined): { key: string; sizeBytes: number }[] {
  return (image?.layers ?? []).flatMap(({ diffId, digest, sizeBytes, blobBytes }) => [
    { key: `unpacked ${diffId}`, sizeBytes },
    { key: `blob ${digest}`, sizeBytes: blobBytes },
  ]);
}

function takeOldest(
  ready: CacheRecord[],
  accepts: (record: CacheRecord) => boolean,
): CacheRecord | undefined {
  let oldest = -1;
  for (const [i, record] of ready.entries()) {
    const isOlder = record.lastUsedAtMs < (ready[oldest]?.lastUsedAtMs ?? Number.POSITIVE_INFINITY);
    if (isOlder && accepts(record)) oldest = i;
  }
  return oldest < 0 ? undefined : ready.splice(oldest, 1)[0];
}

/**
 * True for an unnamed image that a build made here. Pulled and loaded images have no parent, and a committed container
 * is a user's data.
 */
function isStep({ parent, isCommitted, tags, repoDigests }: Image): boolean {
  return parent !== undefined && !isCommitted && tags.length + repoDigests.length === 0;
}

function recordOfStep({ id, parent, history, createdAtMs, lastTaggedAtMs }: Image): CacheRecord {
  return {
    id,
    parent: parent ?? '',
    type: 'regular',
    description: history.at(-1)?.created_by ?? '',
    inUse: false,
    lastUsedAtMs: Math.max(createdAtMs, lastTaggedAtMs),
    sizeBytes: 0,
  };
}

export function recordOfMount({ name, id, inUse, lastUsedAtMs, sizeBytes }: KeptCache): CacheRecord {
  return {
    id: name,
    parent: '',
    type: 'exec.cachemount',
    description: `cached mount ${id}`,
    inUse,
    lastUsedAtMs,
    sizeBytes,
  };
}

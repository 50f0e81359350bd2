import type { Image } from '#libs/images';
import { defaultBuildCacheLimits, type BuildCacheLimit, type ImageId } from '#libs/model';
import { expect } from 'chai';
import { CacheLimits, type CacheLimitsOptions } from './cache-limits.js';

const hourMs = 3_600_000;
const nowMs = 100 * hourMs;

/** Steps of 10 bytes each on one base, the first of which is the oldest. */
const steps = [4, 3, 2, 1].map((hoursAgo) => {
  const layers = [{ diffId: `layer${hoursAgo}`, digest: `blob${hoursAgo}`, sizeBytes: 5, blobBytes: 5 }];
  const step = { id: `step${hoursAgo}`, parent: 'base', tags: [], repoDigests: [], history: [], layers };
  return { ...step, createdAtMs: nowMs - hoursAgo * hourMs, lastTaggedAtMs: 0 } as unknown as Image;
});

describe('limits of the build cache', () => {
  const left = new Set<string>();
  let looks = 0;
  let looked = (): void => undefined;
  const keeperOf = (limits: readonly BuildCacheLimit[], hasLeader = true): CacheLimits => {
    for (const { id } of steps) left.add(id);
    const images = {
      list: () => {
        looks++;
        looked();
        return steps.filter(({ id }) => left.has(id));
      },
      remove: async (id: ImageId) => void left.delete(id),
    } as unknown as CacheLimitsOptions['images'];
    const caches = {
      list: async () => [],
      disk: async () => ({ freeBytes: 5, diskBytes: 200 }),
    } as unknown as CacheLimitsOptions['caches'];
    const log = (error: unknown): never => {
      throw error;
    };
    return new CacheLimits({
      cluster: { neededImages: async () => (hasLeader ? new Set() : undefined) },
      images,
      caches,
      limits,
      inUse: () => undefined,
      nowMs: () => nowMs,
      log,
      pauseMs: 1,
    });
  };

  it('remove no step while no leader answers, and report that', async () => {
    const outcome = await keeperOf([{ filters: {}, usedBytesMax: 20 }], false)
      .keep()
      .catch(String);
    expect([outcome?.includes('no leader answers'), left.size]).to.deep.equal([true, steps.length]);
  });

  it('are applied in order', async () => {
    const leftWith = async (...limits: BuildCacheLimit[]): Promise<string[]> => {
      await keeperOf(limits).keep();
      return [...left].sort();
    };
    const old = { filters: { 'unused-for': ['3h30m'] } };
    expect([
      await leftWith({ filters: {}, shareMax: 0.1 }),
      await leftWith({ filters: {}, reservedBytes: 30 }),
      await leftWith({ filters: {}, freeBytesMin: 10 }),
      await leftWith(old),
      await leftWith(old, { filters: {}, usedBytesMax: 20 }),
    ]).to.deep.equal([
      ['step1', 'step2'],
      ['step1', 'step2', 'step3'],
      ['step1', 'step2', 'step3'],
      ['step1', 'step2', 'step3'],
      ['step1', 'step2'],
    ]);
  });

  it('are a tenth of the disk by default, and remove no step while a build runs', async () => {
    const keeper = keeperOf(defaultBuildCacheLimits);
    keeper.building();
    await keeper.keep();
    expect(left.size).to.equal(4);
    keeper.built();
    keeper.stop();
    await keeper.keep();
    expect([...left].sort()).to.deep.equal(['step1', 'step2']);
  });

  it('are checked after builds, once for several concurrent builds', async () => {
    const keeper = keeperOf([{ filters: {}, reservedBytes: 30 }]);
    looks = 0;
    const first = new Promise<void>((resolve) => (looked = resolve));
    for (let i = 0; i < 3; i++) keeper.building();
    for (let i = 0; i < 3; i++) keeper.built();
    await first;
    const second = new Promise<void>((resolve) => (looked = resolve));
    keeper.building();
    keeper.built();
    await second;
    expect(looks).to.equal(2);
  });
});

import { expect } from 'chai';
import type { Image } from '#libs/images';
import type { ImageId } from '#libs/model';
import { ImageCleanup } from './image-cleanup.js';

describe('cleaning up images', () => {
  /**
   * Returns the images left after a clean-up. Each takes 10% of the disk, and the leader lets all but `kept` be
   * removed.
   */
  async function left(names: string[], threshold: number, whileAsking = (_held: Map<string, Image>) => {}) {
    const held = new Map<string, Image>();
    for (const [age, id] of names.entries()) {
      const origin = id === 'built' ? {} : { isFetchedForTask: true };
      held.set(id, { id, createdAtMs: -age, tags: [], repoDigests: [], ...origin } as unknown as Image);
    }
    await new ImageCleanup({
      images: {
        list: () => [...held.values()],
        find: (id) => held.get(id),
        resolve: () => undefined,
        childrenOf: (id) => (id === ('base' as ImageId) ? ['built' as ImageId] : []),
        isBusy: (id) => id === ('in a build' as ImageId),
        remove: (id) => Promise.resolve(held.delete(id) ? [] : []),
        watch: () => () => undefined,
      },
      inUse: (id) =>
        id === ('stopped' as ImageId)
          ? { container: 'c' as never, running: false, references: [] }
          : undefined,
      cluster: {
        removableImages(images) {
          whileAsking(held);
          return Promise.resolve(images.map(({ id }) => id).filter((id) => id !== 'kept'));
        },
      },
      threshold,
      trimLogs: async () => void held.delete('logs'),
      removeOldBuilds: async () => void held.delete('old build'),
      usedPercent: () => Promise.resolve(held.size * 10),
      log: () => undefined,
    }).run();
    return [...held.keys()];
  }

  it('removes nothing up to the threshold', async () => {
    expect(await left(['a', 'b', 'c'], 30)).to.deep.equal(['a', 'b', 'c']);
  });

  it('removes old builds also below the threshold, unless the cleanup is off', async () => {
    expect(await left(['old build', 'a'], 85)).to.deep.equal(['a']);
    expect(await left(['old build', 'a'], 100)).to.deep.equal(['old build', 'a']);
  });

  it('removes no image if old logs make enough room', async () => {
    expect(await left(['logs', 'a', 'b', 'c'], 30)).to.deep.equal(['a', 'b', 'c']);
  });

  it('removes the oldest first, and stops a little below the threshold', async () => {
    expect(await left(['new', 'newer', 'old', 'oldest'], 30)).to.deep.equal(['new', 'newer']);
  });

  it("keeps users' images and their bases, and images that containers or the leader need", async () => {
    expect(await left(['built', 'base', 'stopped', 'kept', 'old'], 0)).to.deep.equal([
      'built',
      'base',
      'stopped',
      'kept',
    ]);
  });

  it('keeps the base of a build that is running', async () => {
    expect(await left(['in a build', 'old'], 0)).to.deep.equal(['in a build']);
  });

  it('keeps an image that a user tags in the meantime', async () => {
    const tag = (held: Map<string, Image>): void =>
      void held.set('a', { ...held.get('a')!, isFetchedForTask: undefined });
    expect(await left(['a', 'b'], 0, tag)).to.deep.equal(['a']);
  });
});

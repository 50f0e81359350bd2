import type { Image } from '#libs/images';
import { expect } from 'chai';
import { oldBuildKeptMs, OldBuilds, taggedBuildKeptMs, type OldBuildsOptions } from './old-builds.js';

describe('removing the images of earlier deployments', () => {
  /** Each image was tagged later than the one before it. */
  function nodeWith(fields: Record<string, object>) {
    const held = new Map<string, Image>();
    for (const [id, own] of Object.entries(fields)) {
      const built = {
        tags: [],
        repoDigests: [`web@${id}`],
        isDeployBuild: true,
        lastTaggedAtMs: held.size + 1,
      };
      held.set(id, { id, config: {}, ...built, ...own } as unknown as Image);
    }
    const change = (id: string, changes: Partial<Image>): void =>
      void held.set(id, { ...held.get(id)!, ...changes });
    const leader = { needs: ['needed'], lists: [] as string[], whileAsked: (): void => undefined };
    let nowMs = 0;
    const builds = new OldBuilds({
      images: {
        list: () => [...held.values()],
        find: (id: string) => held.get(id),
        resolve: (name: string) => ({ origin: name.startsWith('hub/') ? 'registry' : 'local' }),
        childrenOf: (id: string) => (id === 'base' ? ['child'] : []),
        isBusy: (id: string) => id === 'busy',
        remove: async (id: string) => held.delete(id),
        markDeployCopy: async (id: string) => change(id, { isDeployBuild: true }),
      },
      inUse: (id: string) => (id === 'stopped' ? { running: false } : undefined),
      cluster: {
        builtImages: { isListed: ({ id }: Image) => leader.lists.includes(id) },
        async oldBuilds(images: Image[]) {
          leader.whileAsked();
          return images.map(({ id }) => id).filter((id) => ![...leader.needs, ...leader.lists].includes(id));
        },
      },
      removed: () => undefined,
      nowMs: () => nowMs,
      log: () => undefined,
    } as unknown as OldBuildsOptions);
    async function leftAfter(ms: number, isNearlyFull = false): Promise<string[]> {
      nowMs += ms;
      await builds.remove({ isNearlyFull });
      return [...held.keys()];
    }
    return { change, leader, leftAfter };
  }

  it('removes unused builds and nothing else, also on a full disk', async () => {
    const kept = { needed: {}, stopped: {}, base: {}, busy: {}, "a user's": { isDeployBuild: undefined } };
    const { leftAfter } = nodeWith({ ...kept, built: {} });
    await leftAfter(0);
    expect(await leftAfter(oldBuildKeptMs)).to.deep.equal(Object.keys(kept));
    expect(await leftAfter(taggedBuildKeptMs, true)).to.deep.equal(Object.keys(kept));
  });

  it('removes tagged builds later, and the latest of a name only from a full disk', async () => {
    const { leftAfter } = nodeWith({
      first: { tags: ['host:5000/web:1'] },
      'also a tool': { tags: ['host:5000/web:2', 'tool:2'] },
      latest: { tags: ['host:5000/web:3'] },
    });
    await leftAfter(0);
    expect(await leftAfter(taggedBuildKeptMs - 1, true)).to.have.length(3);
    expect(await leftAfter(1)).to.deep.equal(['also a tool', 'latest']);
    expect(await leftAfter(0, true)).to.deep.equal([]);
  });

  it("removes a task's copy only if the leader has once listed it as a build", async () => {
    const copy = { isDeployBuild: undefined, isFetchedForTask: true };
    const { leader, leftAfter } = nodeWith({
      listed: copy,
      other: copy,
      pulled: { ...copy, repoDigests: ['hub/web@pulled'] },
    });
    leader.lists = ['listed', 'pulled'];
    await leftAfter(0);
    leader.lists = [];
    await leftAfter(0);
    expect(await leftAfter(oldBuildKeptMs)).to.deep.equal(['other', 'pulled']);
  });

  it('waits, and starts to wait again if the image was needed or built in between', async () => {
    const { change, leader, leftAfter } = nodeWith({ a: {}, b: {}, c: {} });
    await leftAfter(0);
    leader.needs = ['a'];
    change('c', { lastTaggedAtMs: 9 });
    expect(await leftAfter(oldBuildKeptMs - 1)).to.deep.equal(['a', 'b', 'c']);
    leader.needs = [];
    expect(await leftAfter(1)).to.deep.equal(['a', 'c']);
    expect(await leftAfter(oldBuildKeptMs)).to.deep.equal([]);
  });

  it('keeps an image that is tagged or built again while the leader is asked', async () => {
    const { change, leader, leftAfter } = nodeWith({ a: {}, b: {}, c: {} });
    await leftAfter(0);
    leader.whileAsked = () => {
      change('a', { isDeployBuild: undefined });
      change('b', { lastTaggedAtMs: 9 });
    };
    expect(await leftAfter(oldBuildKeptMs)).to.deep.equal(['a', 'b']);
  });
});

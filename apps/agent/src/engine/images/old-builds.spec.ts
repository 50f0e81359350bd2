import type { Image } from '#libs/images';
import { expect } from 'chai';
import { oldBuildKeptMs, OldBuilds, type OldBuildsOptions } from './old-builds.js';

describe('removing the images of earlier deployments', () => {
  function nodeWith(fields: Record<string, object>) {
    const held = new Map<string, Image>();
    for (const [id, own] of Object.entries(fields))
      held.set(id, { id, tags: [], repoDigests: [`web@${id}`], parent: 'step', ...own } as unknown as Image);
    const leader = { needs: ['needed'], whileAsked: (): void => undefined };
    let nowMs = 0;
    const builds = new OldBuilds({
      images: {
        list: () => [...held.values()],
        find: (id: string) => held.get(id),
        resolve: (name: string) => ({ origin: name.startsWith('hub/') ? 'registry' : 'local' }),
        childrenOf: (id: string) => (id === 'base' ? ['child'] : []),
        remove: async (id: string) => held.delete(id),
      },
      inUse: (id: string) => (id === 'stopped' ? { running: false } : undefined),
      cluster: {
        async oldBuilds(images: Image[]) {
          leader.whileAsked();
          return images.map(({ id }) => id).filter((id) => !leader.needs.includes(id));
        },
      },
      nowMs: () => nowMs,
      log: () => undefined,
    } as unknown as OldBuildsOptions);
    async function leftAfter(ms: number): Promise<string[]> {
      nowMs += ms;
      await builds.remove();
      return [...held.keys()];
    }
    return { held, leader, leftAfter };
  }

  it("removes builds and tasks' copies that have no tag, and nothing else", async () => {
    const kept = {
      needed: {},
      stopped: {},
      base: {},
      tagged: { tags: ['web:1'] },
      loaded: { parent: undefined },
      committed: { isCommitted: true },
      pushed: { repoDigests: ['web@pushed', 'hub/web@pushed'] },
      unnamed: { repoDigests: [] },
    };
    const { leftAfter } = nodeWith({
      ...kept,
      built: {},
      copy: { parent: undefined, isFetchedForTask: true },
    });
    await leftAfter(0);
    expect(await leftAfter(oldBuildKeptMs)).to.deep.equal(Object.keys(kept));
  });

  it('waits, and starts to wait again if the image was needed in between', async () => {
    const { leader, leftAfter } = nodeWith({ a: {}, b: {} });
    await leftAfter(0);
    leader.needs = ['a'];
    expect(await leftAfter(oldBuildKeptMs - 1)).to.deep.equal(['a', 'b']);
    leader.needs = [];
    expect(await leftAfter(1)).to.deep.equal(['a']);
    expect(await leftAfter(oldBuildKeptMs)).to.deep.equal([]);
  });

  it('keeps an image that a user tags while the leader is asked', async () => {
    const { held, leader, leftAfter } = nodeWith({ a: {}, b: {} });
    await leftAfter(0);
    leader.whileAsked = () => void held.set('a', { ...held.get('a')!, tags: ['mine:1'] });
    expect(await leftAfter(oldBuildKeptMs)).to.deep.equal(['a']);
  });
});

import type { Image } from '#libs/images';
import { session } from '#libs/rpc';
import { expect } from 'chai';
import { ClusterAccess, type LeaderSession } from './cluster-access.js';

describe('the volumes that a prune must keep', () => {
  it('are unknown on a member without a session, such as a locked one, and so are the images', async () => {
    const cluster = new ClusterAccess();
    const image = { id: 'a', tags: [], repoDigests: [] } as unknown as Image;
    const needed = async () => [await cluster.neededVolumes(['data']), await cluster.neededImages([image])];
    expect(await needed()).to.deep.equal([undefined, undefined]);
    cluster.isAlone = () => true;
    expect(await needed()).to.deep.equal([[], new Set()]);
  });

  it('are unknown if the leader is too old to check them', async () => {
    const neededWith = (answer: Partial<session.ImageCleanup>): Promise<string[] | undefined> => {
      const cluster = new ClusterAccess();
      const askCleanup = async () => session.ImageCleanup.fromPartial(answer);
      cluster.session = { askCleanup } as unknown as LeaderSession;
      return cluster.neededVolumes(['data']);
    };
    expect([await neededWith({}), await neededWith({ hasCheckedVolumes: true })]).to.deep.equal([
      undefined,
      [],
    ]);
  });
});

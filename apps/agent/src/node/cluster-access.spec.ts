import type { Image } from '#libs/images';
import { expect } from 'chai';
import { ClusterAccess } from './cluster-access.js';

describe('the volumes that a prune must keep', () => {
  it('are unknown on a member without a session, such as a locked one, and so are the images', async () => {
    const cluster = new ClusterAccess();
    const image = { id: 'a', tags: [], repoDigests: [] } as unknown as Image;
    const needed = async () => [await cluster.neededVolumes(['data']), await cluster.neededImages([image])];
    expect(await needed()).to.deep.equal([undefined, undefined]);
    cluster.isAlone = () => true;
    expect(await needed()).to.deep.equal([[], new Set()]);
  });
});

import { session } from '#libs/rpc';
import { expect } from 'chai';
import { ClusterAccess, type LeaderSession } from './cluster-access.js';

describe('the volumes that a prune must keep', () => {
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

import { expect } from 'chai';
import type { NodeId } from '#libs/model';
import { StandbyWorld } from '../standbys/testing/standby-world.js';
import { useOf } from './removal-rules.js';
describe('the removal of volume rows, whose home is n1', () => {
  let cluster: StandbyWorld;
  const useOn = (id: string, facts: Partial<Parameters<typeof useOf>[2]> = {}) =>
    useOf(cluster.world.view, { id: id as NodeId, hostname: id }, { name: 'rows', users: [], ...facts });

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.deploy();
    await cluster.runFor(20_000);
  });

  it('is refused there while a service mounts it, but not for an old or a kept copy', () => {
    expect(useOn('n1')?.reason).to.contain('service db mounts it');
    expect([useOn('n3', { movedTo: 'n1' }), useOn('n1', { name: 'rows-replaced-20260101' })]).to.deep.equal([
      undefined,
      undefined,
    ]);
  });

  it('is refused on every node while the home is down, because the home may have joined again', async () => {
    cluster.kill('n1');
    await cluster.runFor(30_000);
    expect(useOn('n3')?.reason).to.contain('service db mounts it');
  });

  it('is refused while a container that is no task mounts it, even a stopped one', () => {
    expect(useOn('n3', { users: [{ name: 'tool', isRunning: false }] })).to.deep.equal({
      reason: 'container tool uses it',
      isEnding: false,
    });
  });

  it('waits for the standby to end after the services were removed', async () => {
    cluster.removeServices();
    expect(useOn('n1')?.isEnding).to.equal(true);
    await cluster.runFor(20_000);
    expect(useOn('n1')).to.equal(undefined);
  });
});

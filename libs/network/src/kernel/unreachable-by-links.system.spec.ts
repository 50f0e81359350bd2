/** A node that fails in an encrypted cluster. The kernel of the virtual machine has WireGuard, and a flow table too. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { WebCluster } from './testing/web-cluster.js';

describe('an unreachable node in an encrypted cluster', function () {
  this.timeout(180_000);
  const cluster = new WebCluster({ size: 2, isEncrypted: true });
  after(() => cluster.world.close());

  it('is avoided, is used again when it is back, and has its connections reset when it is down', async function () {
    if (!(await cluster.start())) this.skip();
    await cluster.connect(2, false);
    await cluster.untilBackends(1, [1]);
    await cluster.connect(2, true);
    await cluster.untilBackends(1, [1, 2]);
    await cluster.apply({ endpoints: [2] });
    const lines = await cluster.talk(cluster.client, cluster.address(1), 8080);
    await eventually('more answers', async () => lines[5]);
    await cluster.connect(2, false);
    await cluster.apply({ endpoints: [1], down: [2] }, [1]);
    expect(await eventually('the reset', async () => lines.find((line) => line !== 'web2'))).to.match(/^E/);
  });
});

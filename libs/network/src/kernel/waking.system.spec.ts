import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { taskAddress, vip, WebCluster } from './testing/web-cluster.js';

const sleepsAfterMs = 1_000;

describe('a sleeping service', function () {
  this.timeout(240_000);
  const cluster = new WebCluster({ size: 2 });
  let caller: string;
  const takeCalls = async (node: number) =>
    (await cluster.node(node).send({ verb: 'takeCalls' })) as { web?: string };
  const untilReported = (node: number, state: string) =>
    eventually(
      `node ${node} to report ${state}`,
      async () => (await takeCalls(node)).web === state || undefined,
    );

  before(async () => {
    await cluster.start();
    caller = await cluster.container('caller', 1, taskAddress(1, 6));
    // The caller's repeated SYNs are dropped, so a connection succeeds only if the node sends the first one again.
    await cluster.run(
      caller,
      'nft',
      'table inet test { chain out { type filter hook postrouting priority 0; tcp flags == syn ct status confirmed drop; }; }',
    );
  });
  after(() => cluster.world.close());

  for (const [address, node, source] of [
    [vip.ipv4, 2, `::ffff:${taskAddress(1, 6)}`],
    [vip.ipv4, 1, `::ffff:${taskAddress(1, 6)}`],
    [vip.ipv6, 2, 'fd76::106'],
  ] as const) {
    it(`gets a held connection to ${address} once a task runs on node ${node}`, async () => {
      await cluster.apply({ endpoints: [], sleepsAfterMs });
      await takeCalls(1);
      const client = cluster.world.background(caller, ['/bin/busybox', 'nc', address, '80']);
      let answer: string | undefined;
      client.stdout!.on('data', (data: Buffer) => (answer = data.toString()));
      client.stdin!.write('hello\n');
      await untilReported(1, 'waiting');
      await takeCalls(2);
      await cluster.apply({ endpoints: [node], sleepsAfterMs });
      expect(await eventually('the answer', async () => answer)).to.equal(`web${node} ${source} hello\n`);
      await untilReported(node, 'used');
      client.kill();
    });
  }
});

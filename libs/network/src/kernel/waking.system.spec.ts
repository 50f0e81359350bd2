import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { writeFileSync } from 'node:fs';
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

  it('gets a datagram that was sent once, and its answer reaches the caller', async () => {
    const socket = `const socket = require('node:dgram').createSocket('udp4');`;
    const server = cluster.script(
      cluster.task(2),
      `${socket} socket.on('message', (data, from) => socket.send(data, from.port, from.address)).bind(99, () => console.log('ready'));`,
    );
    await eventually('the server', async () => server[0]);
    await cluster.apply({ endpoints: [], sleepsAfterMs });
    await takeCalls(1);
    const answers = cluster.script(
      caller,
      `${socket} socket.on('message', (data, from) => console.log(data + ' ' + from.address)).send('hello', 99, '${vip.ipv4}');`,
    );
    await untilReported(1, 'waiting');
    await cluster.apply({ endpoints: [2], sleepsAfterMs });
    expect(await eventually('the answer', async () => answers[0])).to.equal(`hello ${vip.ipv4}`);
  });

  it("is reached by TCP's retry if the node's firewall drops the held packet", async () => {
    const nft = (script: string) => cluster.run(cluster.node(1).namespace, 'nft', script);
    await nft(
      'table ip wall { chain out { type filter hook output priority 0; tcp dport 80 counter drop; }; }',
    );
    await cluster.apply({ endpoints: [], sleepsAfterMs });
    await takeCalls(1);
    const answers = cluster.talk(cluster.task(1), vip.ipv4, 80);
    await untilReported(1, 'waiting');
    await cluster.apply({ endpoints: [2], sleepsAfterMs });
    expect((await answers)[0]).to.equal('web2');
    await eventually(
      'the dropped packet',
      async () => /packets [1-9]/.test(await nft('list table ip wall')) || undefined,
    );
    await nft('delete table ip wall');
  });

  it('leaves the balancer working on a kernel that cannot log packets', async () => {
    const [path, folder] = [process.env['PATH'], cluster.world.stateDir];
    const refusingNft = `#!/bin/sh\ncase "$*" in *'log group'*) exit 1;; esac\nPATH='${path}' exec nft "$@"\n`;
    writeFileSync(`${folder}/nft`, refusingNft, { mode: 0o755 });
    process.env['PATH'] = `${folder}:${path}`;
    await cluster.restart(1).finally(() => (process.env['PATH'] = path));
    await cluster.apply({ endpoints: [], sleepsAfterMs });
    expect(await cluster.run(cluster.node(1).namespace, 'nft', 'list ruleset')).not.to.contain('log group');
    await cluster.apply({ endpoints: [2], sleepsAfterMs });
    expect((await cluster.talk(cluster.task(1), vip.ipv4, 80))[0]).to.equal('web2');
  });
});
